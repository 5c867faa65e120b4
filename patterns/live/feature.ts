// Every actor loads this file, so it imports only the types of the implementation.
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Feature } from '../../nursery/runtime/feature.ts'
import { LazyState } from '../../nursery/runtime/runtime-state.ts'
import { serve } from '../../rpc/functions/define-builtin.ts'
import { LIVE_FEED, MAP_WRITE } from './builtins.ts'
import { MAP_PREFIX } from './entries.ts'
import type { LocalState } from './local-state.ts'
import { liveStatsOf } from './stats.ts'

export const localStates: LazyState<LocalState> = new LazyState(
  async () => (await import('./local-state.ts')).LocalState,
)

/** Presence and shared maps, and the statistics of all live state. */
export const liveState: Feature = {
  builtins: [
    serve(LIVE_FEED, async function* (runtime: ActorRuntime, peer, name, role, greeting) {
      yield* (await localStates.load(runtime)).serveFeed(peer, name, role, greeting)
    }),
    serve(MAP_WRITE, async (runtime: ActorRuntime, _peer, name, key, value) => {
      return await (await localStates.load(runtime)).serveWrite(name, key, value)
    }),
  ],
  start: () => ({ afterSync: keepMaps, afterJoin: async (runtime) => await localStates.of(runtime)?.untilCopied() }),
  tree(runtime) {
    const live = liveStatsOf(runtime)
    return live && { live }
  },
  vitals(runtime) {
    const live = liveStatsOf(runtime)
    return live && Promise.resolve({ live })
  },
}

async function keepMaps(runtime: ActorRuntime): Promise<void> {
  const modules = runtime.discovery.state.registry.get(runtime.self.id)?.modules ?? []
  for (const namespace of modules.filter((one) => one.startsWith(MAP_PREFIX)))
    (await localStates.load(runtime)).keep(namespace.slice(MAP_PREFIX.length))
}
