import { type ActorRef, type ActorStats, type FunctionDescription, type Portal, sleep } from '../../../index.ts'
import { type ActorVitals, type MemberSnapshot, readVitals } from '../../../observe.ts'
import { askAll } from '../../../nursery/inspect/ask-all.ts'
import { byId, instanceHost } from './instance-host.ts'
import type { MeshView } from './mesh-view.ts'
import { roundTrip } from './measure.ts'
import { type ErrorsView, readErrors } from './read-errors.ts'
import { isNotGranted } from '../../../rpc/access/decide.ts'

/** Milliseconds for which CPU and event loop are sampled. */
const SAMPLE_MS = 27
/** Maximum such samples of one actor. */
const MAX_SAMPLES = 5

/** One actor, as `describe --json` prints it. */
export interface ActorDescription {
  readonly name: string
  readonly id: string
  readonly status: string
  readonly parent: ActorRef | null
  readonly root: ActorRef
  /** The host that runs its root as an instance of a deployed folder; otherwise null. */
  readonly deployedOn: ActorRef | null
  readonly version: string | null
  readonly tags: readonly string[]
  readonly groups: readonly string[]
  /** Milliseconds since 1970, by its machine's clock. */
  readonly startedAt: number
  readonly addresses: readonly string[]
  readonly modules: readonly string[]
  /** Why the actor did not answer, in which case the fields below are empty; otherwise null. */
  readonly silent: string | null
  readonly rttMs: number | null
  /** Its exposed functions. */
  readonly functions: readonly FunctionDescription[]
  readonly stats: ActorStats | null
  /** The latest errors of its functions; null without `stats`. */
  readonly errors: ErrorsView | null
  /** Its process, memory, CPU, event loop, connections and open streams. */
  readonly vitals: Omit<ActorVitals, 'name' | 'id' | 'root' | 'parent' | 'stats'> | null
}

/** Combines an actor's registry record with its own report. */
export async function readActor(
  meshView: MeshView,
  member: MemberSnapshot,
  timeoutMs: number,
): Promise<ActorDescription> {
  const members = byId(meshView.members())
  const portal = meshView.portal(member)
  const ask = async (): Promise<SelfReport> => {
    const sampled = sampleVitals(portal).catch((error: unknown) => {
      if (!isNotGranted(error)) throw error
    })
    const [functions, rttMs, reading] = await Promise.all([portal.describe(), roundTrip(portal), sampled])
    if (reading === undefined) return { silent: null, rttMs, functions, stats: null, errors: null, vitals: null }
    const { name: _name, id: _id, root: _root, parent: _parent, stats, ...vitals } = reading
    return { silent: null, rttMs, functions, stats, errors: await readErrors(portal, stats), vitals }
  }
  const answer = (await askAll([member], ask, timeoutMs))[0]!
  const report = answer.value ?? {
    silent: answer.silent!,
    rttMs: null,
    functions: [],
    stats: null,
    errors: null,
    vitals: null,
  }
  const refOf = (id: string): ActorRef => ({ name: members.get(id)?.name ?? '', id })
  const { name, id, status, parent, root, version, tags, groups, addresses, modules, incarnation } = member
  return {
    name,
    id,
    status,
    parent: parent === null ? null : refOf(parent),
    root: refOf(root),
    deployedOn: instanceHost(root, members),
    version,
    tags,
    groups,
    startedAt: incarnation,
    addresses,
    modules,
    ...report,
  }
}

type SelfReport = Pick<ActorDescription, 'silent' | 'rttMs' | 'functions' | 'stats' | 'errors' | 'vitals'>

/** Reads until the timer delay is known. It is null in the first reading, and stays null while the actor gets no CPU. */
async function sampleVitals(portal: Portal): Promise<ActorVitals> {
  let vitals = await readVitals(portal)
  for (let i = 0; i < MAX_SAMPLES && vitals.eventLoop.delayMs === null; i++) {
    await sleep(SAMPLE_MS)
    vitals = await readVitals(portal)
  }
  return vitals
}
