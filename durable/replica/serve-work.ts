// The handlers of builtins.ts. The caller's rights have been checked.
import { eventText } from '../../node/actor/actor-events.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { requesterOf } from '../../nursery/runtime/requester.ts'
import { changeWork } from '../admin/change-work.ts'
import { erase, pathsToErase } from '../admin/erase.ts'
import { firstFailing, type FoundTimers, timersOfKey } from '../admin/find-work.ts'
import { reloadTimers, workOf } from '../admin/read-work.ts'
import { type Work, WORK_PAGE, type WorkAct, type WorkList, type WorkOutcome } from '../admin/work.ts'
import { readEraseOptions } from '../kind/address.ts'
import { kinds } from '../kind/kind.ts'
import type { Reply } from '../kind/protocol.ts'
import type { Erased } from '../kind/query-types.ts'
import { pathOf, storedText } from '../store/format.ts'
import { StoreFailed, type Store } from '../store/store.ts'
import { storeRefusal } from '../transaction/batches.ts'
import { replicaState } from './replica-state.ts'
import type { Replica } from './replica.ts'

/** The longest name that an import accepts for a timer or send. */
const WORK_NAME_BYTES = 1_024

interface PageRequest {
  readonly page: number
  readonly withErrors: boolean
}

interface RepairRequest extends Pick<Work, 'key' | 'work' | 'id'> {
  readonly act: WorkAct
  readonly kind: string
  /** The name that an observer gives itself. */
  readonly as: unknown
}

export async function listFailing(runtime: ActorRuntime, kind: string, request: PageRequest): Promise<WorkList> {
  const { store } = replicaOf(runtime, kind)
  return await pageOf(store, await firstFailing(store, [kind]), request)
}

export async function listTimers(
  runtime: ActorRuntime,
  kind: string,
  key: string,
  request: PageRequest,
): Promise<WorkList> {
  const { store } = replicaOf(runtime, kind)
  return await pageOf(store, await timersOfKey(store, pathOf(kind, key)), request)
}

export async function repair(runtime: ActorRuntime, peer: string, request: RepairRequest): Promise<WorkOutcome> {
  const { act, kind, key, work, id, as } = request
  const { store } = replicaOf(runtime, kind)
  const target = { path: pathOf(kind, key), name: storedText(work, 'work', WORK_NAME_BYTES), id }
  recordAct(runtime, peer, as, `${kind}#$${act} ${JSON.stringify(key)} ${JSON.stringify(work)}`)
  const [outcome] = await changeWork(store, act, [target])
  return outcome!
}

export async function* serveErase(
  runtime: ActorRuntime,
  peer: string,
  kind: string,
  keys: unknown,
): AsyncGenerator<Reply<Erased | null>> {
  const options = readEraseOptions(keys)
  const replica = replicaOf(runtime, kind)
  const refusal = replica.refusalOf(kinds.get(kind)!)
  if (refusal !== undefined) return yield refusal
  recordAct(runtime, peer, undefined, `${kind}#$erase ${JSON.stringify(options)}`)
  try {
    for await (const step of erase(replica.store, pathsToErase(kind, options), (path) => replica.evictDeleted(path)))
      yield [step]
    yield [null]
  } catch (error) {
    if (!(error instanceof StoreFailed)) throw error
    yield storeRefusal(error)
  }
}

/** An act is recorded before it is done, because a store that fails may still have made the change. */
export function recordAct({ events, discovery, self }: ActorRuntime, peer: string, as: unknown, what: string): void {
  const target = { name: self.name, id: self.id }
  events.emit({ type: 'act', act: 'call', by: requesterOf(discovery, peer, as), target, what: eventText(what) })
}

/**
 * Returns the actor's replica if it serves the kind. The store also holds the kinds of other trees, which this tree's
 * grants must not reach.
 * @throws InvalidArgument
 */
export function replicaOf(runtime: ActorRuntime, kind: string): Replica {
  const { discovery, self } = runtime
  const replica = replicaState.of(runtime)
  const modules = discovery.state.registry.get(self.id)?.modules ?? []
  if (replica !== undefined && kinds.has(kind) && modules.includes(kind)) return replica
  throw new InvalidArgument(`${self.name} does not serve the entities ${showGiven(kind)}: ask a replica of that kind`)
}

/** A page past the end gives the last one, because a list shrinks while it is repaired. */
async function pageOf(store: Store, { timers, isComplete }: FoundTimers, request: PageRequest): Promise<WorkList> {
  const lastPage = Math.max(0, Math.ceil(timers.length / WORK_PAGE) - 1)
  const start = Math.min(request.page, lastPage) * WORK_PAGE
  const loaded = await reloadTimers(store, timers.slice(start, start + WORK_PAGE))
  const items = loaded
    .map((timer) => workOf(timer))
    .map((work) => (request.withErrors ? work : { ...work, error: null }))
  return { items, total: timers.length, isComplete }
}
