import { withoutDeploymentGroups } from '../../discovery/records/instance-group.ts'
import { MAX_ASKED_AT_ONCE } from '../../nursery/inspect/ask-all.ts'
import { mapConcurrently } from '../../node/async/map-concurrently.ts'
import { EXIT } from '../kit/command-error.ts'
import { findEach } from '../kit/mesh/find-one.ts'
import { type MeshCommandOptions, withMesh } from '../kit/mesh/with-mesh.ts'
import { type ActorDescription, readActor } from '../kit/mesh/read-actor.ts'
import type { ErrorsView } from '../kit/mesh/read-errors.ts'
import type { ActorStats, FunctionStats } from '../../index.ts'
import type { StreamVitals } from '../../observe.ts'
import { shortVersion } from '../../features/code/format/manifest.ts'
import type { Output } from '../kit/output/output.ts'
import type { Column } from '../kit/output/table.ts'
import { shortId, showBytes, showMs, showRef, showTime, showUs, visible } from '../kit/output/text.ts'
import { FEATURE_VIEWS } from '../feature-views/features.ts'

/** The shortest default timeout, in milliseconds. */
const DESCRIBE_MS = 2_000

/** Prints the details of an actor, or of all that have a name. Returns the exit code. */
export async function describe(given: string, options: MeshCommandOptions): Promise<number> {
  return await withMesh(options, async (meshView, output) => {
    const actors = await mapConcurrently(
      findEach(meshView.members(), [given], true),
      MAX_ASKED_AT_ONCE,
      async (member) => await readActor(meshView, member, options.timeout ?? Math.max(DESCRIBE_MS, meshView.replyMs)),
    )
    if (output.json) await output.document(actors.length === 1 ? actors[0] : actors)
    else await drawActors(actors, output)
    return actors.every(({ silent }) => silent === null) ? EXIT.done : EXIT.failed
  })
}

async function drawActors(actors: readonly ActorDescription[], output: Output): Promise<void> {
  for (const [i, actor] of actors.entries()) {
    if (i > 0) await output.line('')
    const place = actors.length === 1 ? '' : ` (${shortId(actor.id)}), ${i + 1} of ${actors.length}`
    await output.line(visible(actor.name + place))
    await drawActor(actor, output)
  }
}

/** Prints an actor's details. If it did not answer, prints its registry record and troubleshooting hints. */
async function drawActor(actor: ActorDescription, output: Output): Promise<void> {
  const { parent, deployedOn, silent, rttMs, stats, vitals } = actor
  const facts: readonly (readonly [string, string])[] = [
    ['id', visible(actor.id)],
    ['status', actor.status],
    ['SILENT', visible(silent ?? '')],
    ['up for', showMs(stats?.uptimeMs ?? Math.max(0, Date.now() - actor.startedAt))],
    ['round trip', rttMs === null ? '' : showMs(rttMs)],
    ['parent', parent === null ? '' : showRef(parent)],
    ['root', parent === null ? '' : showRef(actor.root)],
    ['deployed on', deployedOn === null ? '' : showRef(deployedOn)],
    ...(vitals === null ? [] : factsOf(vitals, actor.id)),
    ['version', visible(actor.version ?? '')],
    ['tags', visible(actor.tags.join(' '))],
    ['groups', visible(withoutDeploymentGroups(actor.groups).join(' '))],
    ['serves', visible(actor.modules.join(', '))],
    ...(stats === null ? [] : countsOf(stats)),
    ['addresses', visible(actor.addresses.join(' '))],
  ]
  for (const [name, value] of facts) if (value !== '') await output.line(`  ${name.padEnd(13)} ${value}`)
  await output.line('')
  if (stats === null && silent === null) {
    for (const { id, kind } of actor.functions) await output.line(`${visible(id)} (${kind})`)
    return output.note("its figures need the right 'see'")
  }
  if (stats === null || vitals === null) return await advise(actor, output)
  if (actor.functions.length === 0) await output.line('it serves no functions')
  else await output.table(COLUMNS, countedFunctions(actor.functions, stats))
  if (actor.errors !== null) await drawErrors(actor.errors, output)
  await drawFeatures(vitals, output)
  if (vitals.streams.length === 0) return
  await output.line('')
  await output.table(streamColumns(vitals.at), vitals.streams)
}

async function drawFeatures(vitals: Vitals, output: Output): Promise<void> {
  for (const view of FEATURE_VIEWS) {
    const lines = view.describe?.(vitals) ?? []
    if (lines.length > 0) await output.line(['', ...lines].join('\n'))
  }
}

async function drawErrors({ recent, missing }: ErrorsView, output: Output): Promise<void> {
  if (missing !== null) output.note(missing)
  if (recent.length === 0) return
  await output.line('')
  await output.table(ERROR_COLUMNS, recent)
}

async function advise({ id, parent }: ActorDescription, output: Output): Promise<void> {
  await output.line('It is busy, stopped, or cannot be reached from here.')
  if (parent !== null)
    await output.line(`'greenroom tree ${shortId(parent.id)}' shows its process, as its parent sees it`)
  await output.line(`'greenroom events ${shortId(id)}' shows what it was asked to do last`)
  if (parent !== null) await output.line(`'greenroom kill ${shortId(id)}' ends it by force`)
  else await output.line("'greenroom doctor' checks whether its machine can be reached")
}

function factsOf(vitals: Vitals, id: string): readonly (readonly [string, string])[] {
  return [
    ['process', showProcess(vitals)],
    ['shipped code', visible(shortVersion(vitals.code ?? ''))],
    ['CPU', `${showShare(vitals.cpu.share)}, event loop busy ${showShare(vitals.eventLoop.utilization)}`],
    ['timers late', showDelay(vitals.eventLoop.delayMs)],
    ['memory', showMemory(vitals.memory)],
    ['children', showChildren(vitals.children)],
    ['log', `from ${vitals.logLevel} on; 'greenroom logs ${shortId(id)}' prints it`],
  ]
}

function countsOf(stats: ActorStats): readonly (readonly [string, string])[] {
  return [
    ['calls served', showCalls(stats.served)],
    ['calls made', showCalls(stats.made)],
    ['bytes', `${showBytes(stats.bytes.received)} in, ${showBytes(stats.bytes.sent)} out`],
    ['streams', `${stats.streams.open} open, ${stats.streams.itemsReceived} items in, ${stats.streams.itemsSent} out`],
    ['refused', showRefused(stats)],
  ]
}

type Vitals = NonNullable<ActorDescription['vitals']>

function showProcess(vitals: Vitals): string {
  const { pid, host, platform, arch, versions, startMethod } = vitals
  const carrier = startMethod === 'thread' ? 'thread of ' : ''
  return visible(
    `${carrier}${pid} on ${host}, ${platform} ${arch}, Node ${versions.node}, greenroom ${versions.greenroom}`,
  )
}

function showDelay(delayMs: Vitals['eventLoop']['delayMs']): string {
  return delayMs === null ? '' : `median ${showMs(delayMs.p50)}, at most ${showMs(delayMs.max)}`
}

function showMemory({ rssBytes, heapUsedBytes, heapTotalBytes, externalBytes }: Vitals['memory']): string {
  const heap = `heap ${showBytes(heapUsedBytes)} of ${showBytes(heapTotalBytes)}`
  return `${showBytes(rssBytes)} of the process, ${heap}, ${showBytes(externalBytes)} outside`
}

function showChildren({ starting, running, restarting, restarts }: Vitals['children']): string {
  if (starting + running + restarting + restarts === 0) return ''
  return `${running} run, ${starting} start, ${restarting} wait to be started again; ${restarts} restarts so far`
}

function showShare(share: number): string {
  return `${Math.round(share * 100)} %`
}

function streamColumns(now: number): readonly Column<StreamVitals>[] {
  return [
    { title: 'STREAM', cell: ({ functionId }) => visible(functionId) },
    { title: 'IT', cell: ({ role }) => (role === 'callee' ? 'serves' : 'calls') },
    { title: 'WITH', cell: ({ peer }) => showRef(peer) },
    { title: 'SENT', cell: ({ itemsSent }) => String(itemsSent), right: true },
    { title: 'TAKEN', cell: ({ itemsReceived }) => String(itemsReceived), right: true },
    { title: 'CREDIT', cell: ({ credit }) => `${credit.items}, ${showBytes(credit.bytes)}`, right: true },
    { title: 'QUEUE', cell: ({ queued }) => String(queued), right: true },
    { title: 'FOR', cell: ({ since }) => showMs(Math.max(0, now - since)), right: true },
  ]
}

interface CountedFunction {
  readonly id: string
  readonly kind: string
  readonly stats: FunctionStats | undefined
}

/** The exposed functions, plus any other entries in the statistics. */
function countedFunctions(functions: ActorDescription['functions'], stats: ActorStats): CountedFunction[] {
  const counted = new Map(stats.functions.map((one) => [one.id, one]))
  const served = functions.map(({ id, kind }) => ({ id, kind, stats: counted.get(id) }))
  const others = stats.functions.filter(({ id }) => !functions.some((one) => one.id === id))
  return [...served, ...others.map((one) => ({ id: one.id, kind: one.kind, stats: one }))]
}

const COLUMNS: readonly Column<CountedFunction>[] = [
  { title: 'FUNCTION', cell: ({ id }) => visible(id) },
  { title: 'KIND', cell: ({ kind }) => kind },
  { title: 'CALLS', cell: ({ stats }) => String(stats?.started ?? 0), right: true },
  { title: 'NOW', cell: ({ stats }) => String(stats?.inFlight ?? 0), right: true },
  { title: 'FAILED', cell: ({ stats }) => String(stats?.failed ?? 0), right: true },
  { title: 'P50', cell: ({ stats }) => showLatency(stats, 'p50Us'), right: true },
  { title: 'P99', cell: ({ stats }) => showLatency(stats, 'p99Us'), right: true },
]

const ERROR_COLUMNS: readonly Column<ErrorsView['recent'][number]>[] = [
  { title: 'LAST FAILED', cell: ({ at }) => showTime(at) },
  { title: 'FUNCTION', cell: ({ functionId }) => visible(functionId) },
  { title: 'CALLER', cell: ({ caller }) => showRef(caller) },
  { title: 'TIMES', cell: ({ count }) => String(count), right: true },
  { title: 'ERROR', cell: ({ text }) => visible(text) },
]

function showLatency(stats: FunctionStats | undefined, quantile: 'p50Us' | 'p99Us'): string {
  return stats?.latency.count === 0 ? '-' : showUs(stats?.latency[quantile])
}

function showCalls({ started, inFlight, failed, cancelled, latency }: ActorStats['served']): string {
  if (started === 0) return 'none'
  const half = latency.count === 0 ? '' : `, median ${showUs(latency.p50Us)}`
  return `${started}: ${inFlight} under way, ${failed} failed, ${cancelled} cancelled${half}`
}

function showRefused({ refused }: ActorStats): string {
  const { calls, streams, protocolErrors, peersDropped } = refused
  if (calls + streams + protocolErrors + peersDropped === 0) return ''
  return `${calls} calls, ${streams} streams; ${protocolErrors} breaches of the protocol, ${peersDropped} peers cut off`
}
