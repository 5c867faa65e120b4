import type { ActorRuntime } from './actor-runtime.ts'
import { RuntimeState } from './runtime-state.ts'

/** Says why the mesh does not accept this root; undefined if nothing shows that. */
type Refusal = () => string | undefined

const refusals = new RuntimeState<Refusal[]>()

export function addRefusal(runtime: ActorRuntime, refusal: Refusal): void {
  refusals.ensure(runtime, () => []).push(refusal)
}

export function whyRefused(runtime: ActorRuntime): string | undefined {
  return refusals
    .of(runtime)
    ?.map((refusal) => refusal())
    .find(Boolean)
}

/** Why a root that has started should get no requests; undefined if it is ready for them. */
export function whyNotReady(runtime: ActorRuntime): string | undefined {
  if (runtime.scope.cancelled) return 'it is stopping'
  return runtime.discovery.draining.signal.aborted ? 'it is draining' : whyRefused(runtime)
}
