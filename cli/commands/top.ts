import { type ActorRef, sleep } from '../../index.ts'
import { CommandError, EXIT } from '../kit/command-error.ts'
import { withMesh } from '../kit/mesh/with-mesh.ts'
import { type ActorView, byMetric } from '../kit/model/mesh-model.ts'
import { MeshReader } from '../kit/model/mesh-reader.ts'
import type { Output } from '../kit/output/output.ts'
import type { Column } from '../kit/output/table.ts'
import type { TopOrder } from '../kit/input/choices.ts'
import { shortId, showBytes, showMs, showRate, showUs, visible } from '../kit/output/text.ts'
import type { InspectOptions } from '../declare/inspect.ts'

/** Default sampling interval in milliseconds. */
const TOP_INTERVAL_MS = 1_000
/** Default number of actors shown. */
const TOP_LIMIT = 20

/** Maximum actors polled per round, starting with the oldest. */
const MAX_TOP_ASKED = 1_024

/** One entry of `top --json`. */
export interface BusyReport {
  readonly name: string
  readonly id: string
  readonly root: ActorRef
  readonly host: string | null
  readonly pid: number | null
  /** Milliseconds between the two readings; null unless the actor answered both. */
  readonly overMs: number | null
  readonly servedPerS: number | null
  readonly madePerS: number | null
  readonly failedPerS: number | null
  readonly inFlight: number | null
  readonly p50Us: number | null
  readonly p99Us: number | null
  readonly openStreams: number | null
  readonly itemsPerS: number | null
  readonly bytesPerS: number | null
  /** 1 is one full CPU. */
  readonly cpuShare: number | null
  readonly rssBytes: number | null
  /** The share of time in which its event loop was not idle, 0 to 1. */
  readonly loopShare: number | null
  /** The 99th percentile of event loop delay. */
  readonly loopP99Ms: number | null
  readonly silent: string | null
}

/** Prints the busiest actors, once or repeatedly. Returns the exit code. */
export async function top(options: InspectOptions['top']): Promise<number> {
  const { sort, limit = TOP_LIMIT, interval = TOP_INTERVAL_MS } = options
  return await withMesh(options, async (meshView, output) => {
    const reader = new MeshReader(meshView)
    const follow = options.follow === true
    const timeoutMs = options.timeout ?? (follow ? undefined : meshView.replyMs)
    const everybody = { most: MAX_TOP_ASKED, unthrottled: !follow, timeoutMs }
    await reader.read(everybody)
    do {
      await sleep(interval)
      await reader.read(everybody)
      const reports = busiest(reader.model.actors, sort).slice(0, limit)
      if (!follow && reports.every(({ silent }) => silent !== null))
        throw new CommandError(
          'NO_ANSWER',
          EXIT.failed,
          `no actor answers: run 'greenroom doctor' to find out why\n${reports[0]?.silent ?? ''}`.trim(),
        )
      await show(reports, follow, output)
    } while (follow)
  })
}

async function show(reports: readonly BusyReport[], again: boolean, output: Output): Promise<void> {
  if (output.json) return await (again ? output.item(reports) : output.document(reports))
  if (again && output.width !== undefined) output.clear()
  else if (again) await output.line(new Date().toISOString())
  await output.table(COLUMNS, reports)
}

/** Sorts by the chosen metric, descending. Actors without a value come last. */
export function busiest(actors: readonly ActorView[], order: TopOrder): BusyReport[] {
  const names = new Map(actors.map(({ member }) => [member.id, member.name]))
  return actors
    .toSorted((a, b) => byMetric(order, a, b))
    .map((actor) => report(actor, names.get(actor.member.root) ?? ''))
}

function report({ member, vitals, rates, silent }: ActorView, rootName: string): BusyReport {
  const { name, id, root } = member
  return {
    name,
    id,
    root: { name: rootName, id: root },
    host: vitals?.host ?? null,
    pid: vitals?.pid ?? null,
    overMs: rates?.overMs ?? null,
    servedPerS: rates?.served ?? null,
    madePerS: rates?.made ?? null,
    failedPerS: rates?.failed ?? null,
    inFlight: vitals?.stats.served.inFlight ?? null,
    p50Us: rates?.latency?.p50Us ?? null,
    p99Us: rates?.latency?.p99Us ?? null,
    openStreams: vitals?.stats.streams.open ?? null,
    itemsPerS: rates === undefined ? null : rates.itemsIn + rates.itemsOut,
    bytesPerS: rates === undefined ? null : rates.bytesIn + rates.bytesOut,
    cpuShare: vitals?.cpu.share ?? null,
    rssBytes: vitals?.memory.rssBytes ?? null,
    loopShare: vitals?.eventLoop.utilization ?? null,
    loopP99Ms: vitals?.eventLoop.delayMs?.p99 ?? null,
    silent: silent ?? null,
  }
}

const COLUMNS: readonly Column<BusyReport>[] = [
  { title: 'NAME', cell: ({ name }) => visible(name) },
  { title: 'ID', cell: ({ id }) => shortId(id) },
  { title: 'ROOT', cell: ({ root, id }) => (root.id === id ? '' : visible(root.name)) },
  { title: 'SERVED/S', cell: ({ servedPerS }) => showRate(servedPerS), right: true },
  { title: 'MADE/S', cell: ({ madePerS }) => showRate(madePerS), right: true },
  { title: 'FAILED/S', cell: ({ failedPerS }) => showRate(failedPerS), right: true },
  { title: 'NOW', cell: ({ inFlight }) => String(inFlight ?? '-'), right: true },
  { title: 'P50', cell: ({ p50Us }) => showUs(p50Us), right: true },
  { title: 'P99', cell: ({ p99Us }) => showUs(p99Us), right: true },
  {
    title: 'BYTES/S',
    cell: ({ bytesPerS }) => (bytesPerS === null ? '-' : showBytes(Math.round(bytesPerS))),
    right: true,
  },
  { title: 'CPU', cell: ({ cpuShare }) => (cpuShare === null ? '-' : `${Math.round(cpuShare * 100)} %`), right: true },
  { title: 'MEMORY', cell: ({ rssBytes }) => (rssBytes === null ? '-' : showBytes(rssBytes)), right: true },
  { title: 'LOOP LATE', cell: ({ loopP99Ms }) => showMs(loopP99Ms), right: true },
  { title: '', cell: ({ silent }) => (silent === null ? '' : `SILENT: ${silent}`) },
]
