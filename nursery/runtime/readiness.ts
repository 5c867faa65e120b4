import type { ActorRuntime } from './actor-runtime.ts'
import { RuntimeState } from './runtime-state.ts'

/** Returns a `join` address whose roots refuse this root's secret, if there is one. */
export const refusingSeed: RuntimeState<() => string | undefined> = new RuntimeState()

/** Why a root that has started should get no requests; undefined if it is ready for them. */
export function whyNotReady(runtime: ActorRuntime): string | undefined {
  if (runtime.scope.cancelled) return 'it is stopping'
  if (runtime.drain.hasBegun) return 'it is draining'
  const seed = refusingSeed.of(runtime)?.()
  return seed && `the roots at ${seed} refuse its secret: give all of them the same one`
}
