import { readMesh } from '../../discovery/admission/mesh-files.ts'
import type { Entry } from '../../discovery/rendezvous/rendezvous.ts'
import { HOST_READY_MS, showUnready, untilServing } from '../deploy/until-serving.ts'
import { blocksReadiness, type Unready } from '../../deploy/records/unready.ts'
import { LOOK } from '../../discovery/shell/builtins.ts'
import { MAX_SNAPSHOT_ENTRIES } from '../../discovery/shell/snapshot.ts'
import type { Portal } from '../../index.ts'
import { type ActorVitals, type MemberSnapshot, readVitals } from '../../observe.ts'
import { residentRootStatus } from '../../startup/root/resident-root.ts'
import { localInterfaces } from '../../node/network/connections/local-interfaces.ts'
import { isOfThisMachine } from '../../node/network/connections/multiaddrs.ts'
import { type LocalStoreFault, localStoreFaults, showStoreFault } from '../durable/local-store-faults.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { CommandError, EXIT } from '../kit/command-error.ts'
import { askAll, unanswered } from '../../nursery/inspect/ask-all.ts'
import type { InspectOptions } from '../declare/inspect.ts'
import { withMeshName } from '../kit/mesh/with-mesh.ts'
import { withOwnConnection } from '../kit/mesh/with-own-connection.ts'
import type { Output } from '../kit/output/output.ts'
import { showMs, visible } from '../kit/output/text.ts'

/** Default `health --timeout`. @limit Internal */
const HEALTH_MS = 5_000

/** A program that answered, as `health --json` prints it. */
export interface HealthReport {
  readonly name: string
  readonly id: string
  readonly pid: number
  readonly rttMs: number
  /** The actors of its tree that lack their store. A resident root's report has those of the whole machine. */
  readonly storeFaults: readonly LocalStoreFault[]
  /** The deployments that a resident root has not served since it started. */
  readonly unready: readonly Unready[]
}

/** This machine's roots that `health` asks. */
interface LocalRoots {
  readonly files: Awaited<ReturnType<typeof readMesh>>
  /** At least one. */
  readonly roots: readonly Entry[]
  /** Whether the only one is the resident root. */
  readonly isResident: boolean
}

/**
 * Pings this machine's resident root or, if it has none, all its programs of the mesh. A fault that all machines share
 * is only a warning, so an outage elsewhere restarts no container.
 *
 * @throws CommandError `UNHEALTHY` when none runs, one does not answer, a deployment has not started in time, or an actor
 *   here lacks a store that others have
 */
export async function health(options: InspectOptions['health']): Promise<number> {
  return await withMeshName(options, async (mesh, output) => {
    const timeoutMs = options.timeout ?? HEALTH_MS
    const local = await findLocalRoots(mesh)
    const pinged = await pingAll(local, timeoutMs)
    const unready = await requireServing(local, options.wait ?? HOST_READY_MS, timeoutMs, output)
    const faults = await readStoreFaults(local, timeoutMs, output)
    const lines = faults.map(showStoreFault)
    // If no member has the store, restarting every container would not mend the database.
    if (faults.some(({ worksElsewhere }) => worksElsewhere)) throw unhealthy(lines.join('\n'))
    for (const line of lines) output.note(`warning: ${line}`)
    const reports = pinged.map((report): HealthReport => {
      const storeFaults = faults.filter(({ root }) => pinged.length === 1 || root === report.id)
      return { ...report, storeFaults, unready }
    })
    if (output.json) return await output.document(reports)
    for (const { name, pid, rttMs } of reports)
      await output.line(`${visible(name)} (process ${pid}) answers in ${showMs(rttMs)}`)
  })
}

async function findLocalRoots(mesh: string): Promise<LocalRoots> {
  const { pid: resident, hasSecret } = await residentRootStatus(mesh)
  const nobody = `no program of mesh '${mesh}' is up on this machine: start one, such as 'greenroom up --mesh ${mesh}'`
  // Opening an unknown mesh would found it.
  if (hasSecret !== true) throw unhealthy(nobody)
  const files = await readMesh(mesh)
  const roots = files.roots
    .filter(({ pid }) => resident === undefined || pid === resident)
    .sort((a, b) => a.pid - b.pid)
  if (roots.length === 0) throw unhealthy(nobody)
  return { files, roots, isResident: resident !== undefined }
}

async function pingAll(
  { files, roots }: LocalRoots,
  timeoutMs: number,
): Promise<Omit<HealthReport, 'storeFaults' | 'unready'>[]> {
  const ping = async (root: Entry): Promise<number> =>
    await withOwnConnection(files, rootTarget(root), async (portal) => await portal.ping())
  const answers = await askAll(roots, ping, timeoutMs)
  const failures = unanswered(answers).map(
    ({ actor: { name, pid }, silent }) =>
      `${visible(name)} (process ${pid}) is frozen, overloaded or stopping: ${silent}`,
  )
  if (failures.length > 0) throw unhealthy(failures.join('\n'))
  return answers.map(({ actor: { name, peerId, pid }, value }) => ({ name, id: peerId, pid, rttMs: value! }))
}

/** Returns the deployments that deserve only a warning. @param waitMs false: all of them do */
async function requireServing(
  { files, roots, isResident }: LocalRoots,
  waitMs: number | false,
  timeoutMs: number,
  output: Output,
): Promise<Unready[]> {
  if (!isResident) return []
  const wait = async (root: Entry): Promise<Unready[]> =>
    await withOwnConnection(
      files,
      rootTarget(root),
      async (portal) => await untilServing(portal.with({ timeoutMs }), waitMs || 0),
    )
  const [answer] = await askAll(roots, wait, (waitMs || 0) + 2 * timeoutMs)
  if (answer!.silent !== undefined) {
    const why = `the deployments were not checked: ${answer!.silent}`
    if (waitMs !== false && !answer!.isRefused) throw unhealthy(why)
    output.note(`warning: ${why}`)
  }
  const unready = answer!.value ?? []
  if (waitMs !== false && unready.some(blocksReadiness)) throw unhealthy(unready.map(showUnready).join('\n'))
  for (const one of unready) output.note(`warning: ${showUnready(one)}`)
  return unready
}

/** A local root has the records of the whole mesh, so no other machine is asked. */
async function readStoreFaults(
  { files, roots }: LocalRoots,
  timeoutMs: number,
  output: Output,
): Promise<LocalStoreFault[]> {
  const list = async (root: Entry): Promise<MemberSnapshot[]> =>
    await withOwnConnection(files, rootTarget(root), listActors)
  const [{ value: actors = [], silent } = {}] = await askAll(roots.slice(0, 1), list, timeoutMs)
  // The root has just answered a ping, so this is no reason to restart it.
  if (silent !== undefined) output.note(`warning: the stores of entities were not checked: ${silent}`)
  const vitalsOf = async (actor: MemberSnapshot): Promise<ActorVitals> =>
    await withOwnConnection(files, localTarget(actor), async (portal) => await readVitals(portal, { brief: true }))
  return await localStoreFaults(actors, new Set(files.roots.map(({ peerId }) => peerId)), vitalsOf)
}

async function listActors(root: Portal): Promise<MemberSnapshot[]> {
  let page = await ask(root, LOOK, { limit: MAX_SNAPSHOT_ENTRIES })
  const actors = [...page.members]
  while (page.next !== null) {
    page = await ask(root, LOOK, { limit: MAX_SNAPSHOT_ENTRIES, after: page.next })
    actors.push(...page.members)
  }
  return actors
}

function rootTarget({ name, peerId, addrs }: Entry): Target {
  return localTarget({ name, id: peerId, addresses: addrs })
}

/** An announced address may lead through a load balancer or a relay, so it is the last resort. */
function localTarget({ name, id, addresses }: Target): Target {
  const interfaces = localInterfaces()
  const local = addresses.filter((address) => isOfThisMachine(address, interfaces))
  return { name, id, addresses: local.length > 0 ? local : addresses }
}

/** Docker's health checks know only the exit codes 0 and 1. */
function unhealthy(message: string): CommandError {
  return new CommandError('UNHEALTHY', EXIT.failed, message)
}
