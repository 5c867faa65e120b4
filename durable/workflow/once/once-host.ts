import { RuntimeState } from '../../../nursery/runtime/runtime-state.ts'
import type { StoreSchema } from '../../store/migrations.ts'
import type { Store } from '../../store/store.ts'
import type { LocalCalls } from '../format/local-calls.ts'

/** What `once` needs of its replica. */
export interface OnceHost {
  readonly store: Store
  readonly schema: StoreSchema | undefined
  readonly calls: LocalCalls
}

/** Set in an actor that serves a workflow. */
export const onceHost: RuntimeState<OnceHost> = new RuntimeState()
