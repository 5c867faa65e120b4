import type { ActorRuntime } from '../nursery/runtime/actor-runtime.ts'

/** The roots and children of all test meshes in this process. */
export const runningActors: Set<ActorRuntime> = new Set()

/** Lists an actor until it is cancelled. */
export function trackActor(runtime: ActorRuntime): void {
  runningActors.add(runtime)
  runtime.scope.onCancel(() => runningActors.delete(runtime))
}
