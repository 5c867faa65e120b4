import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { RuntimeState } from '../../nursery/runtime/runtime-state.ts'
import type { CodeStore } from './cache/code-store.ts'
import type { CodeReceiver } from './transfer/receiver.ts'

/** The group of all roots with `allowCode`. */
export const CODE_GROUP = 'greenroom:code'

/** Set for each root with `allowCode`, as soon as its runtime exists. */
export const codeHosts = new RuntimeState<{ readonly store: CodeStore; readonly receiver: CodeReceiver }>()

export function codeStoreOf(runtime: ActorRuntime): CodeStore | undefined {
  return codeHosts.of(runtime)?.store
}
