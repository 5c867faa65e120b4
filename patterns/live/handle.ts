// What the handles of presence and maps share.
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { watcher } from '../../rpc/streams/watcher.ts'
import type { LiveChanges, LiveEntry } from './entries.ts'
import { localStates } from './feature.ts'
import type { LocalState, Readable } from './local-state.ts'

/** The reads of a presence or a shared map. */
export interface LiveReader<T> {
  readonly name: string
  /**
   * Returns all entries, in no fixed order. An actor's first read waits until its root has met or founded its mesh, and
   * it has the entries of every source that is up. Later reads are local, and stale in a partition. While all keepers of
   * a map are down, a read waits for one. A cancel point.
   *
   * @throws GreenroomError `NOT_SYNCED` after 30 s, or `NO_MEMBER` if a map has had no keeper for 10 s
   * @throws NotGranted if a source requires grants, and this actor lacks `subscribe NAME`
   */
  list(): Promise<LiveEntry<T>[]>
  /**
   * Yields all entries as `added`, and then the changes, until you leave the loop. A slow reader gets several changes as
   * one, and misses an entry that came and went in between. Before each item it waits and throws as `list` does, so
   * it throws `NO_MEMBER` when a map has had no keeper for 10 s. If a new keeper starts in time, it yields the lost entries
   * as `removed`. A cancel point.
   */
  watch(): AsyncGenerator<LiveChanges<T>, never>
}

/** The current actor's state. A cancel point. @throws GreenroomError `NO_ACTOR`, `ONLY_A_GUEST` */
export async function currentState(): Promise<LocalState> {
  const state = await localStates.load(currentRuntime())
  if (currentScope().cancelled) await currentScope().checkpoint()
  return state
}

export function liveReader<T>(name: string, partOf: (state: LocalState) => Readable): LiveReader<T> {
  async function* changes(): AsyncGenerator<LiveChanges<unknown>, never> {
    const state = await currentState()
    return yield* state.watch(partOf(state))
  }
  return {
    name,
    async list() {
      const state = await currentState()
      return (await state.list(partOf(state))) as LiveEntry<T>[]
    },
    watch: () => watcher(`watching '${name}'`, changes()) as AsyncGenerator<LiveChanges<T>, never>,
  }
}
