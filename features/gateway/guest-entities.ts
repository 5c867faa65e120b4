import { RuntimeState } from '../../nursery/runtime/runtime-state.ts'
import type { CallScope } from '../../rpc/caller/call-scope.ts'

/** What a gateway needs of entities, which are in the layer above. Each request is that of its scope's user, if any. */
export interface GuestEntities {
  call(functionId: string, args: readonly unknown[]): Promise<unknown>
  list(functionId: string, args: readonly unknown[]): AsyncIterable<unknown>
  /** Serves `WORKFLOW#$follow`. */
  followRun(functionId: string, args: readonly unknown[]): AsyncIterable<unknown>
  /** Follows `KIND#$watch` or `KIND#$presence`. Watches with equal values receive the same encoded bytes. */
  follow(functionId: string, key: string, scope: CallScope, onValue: (bytes: Uint8Array) => void): Promise<never>
}

/** Loads them. The feature of entities sets it in every actor. */
export const guestEntities: RuntimeState<() => Promise<GuestEntities>> = new RuntimeState()
