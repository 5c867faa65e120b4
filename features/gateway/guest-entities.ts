import { RuntimeState } from '../../nursery/runtime/runtime-state.ts'
import type { CallScope } from '../../rpc/caller/call-scope.ts'

/** A call that has succeeded. */
export interface Committed {
  readonly key: string
  readonly value: unknown
}

/** What a gateway needs of entities, which are in the layer above. Each request is that of its scope's user, if any. */
export interface GuestEntities {
  call(functionId: string, args: readonly unknown[]): Promise<unknown>
  /** Its first argument is `[key, id, order]`. Returns undefined if it is not the call's turn. */
  callInOrder(functionId: string, args: readonly unknown[]): Promise<Committed | undefined>
  list(functionId: string, args: readonly unknown[]): AsyncIterable<unknown>
  /** Serves `WORKFLOW#$follow`. */
  followRun(functionId: string, args: readonly unknown[]): AsyncIterable<unknown>
  /** Follows `KIND#$watch` or `KIND#$presence`. Watches with equal values receive the same encoded bytes. */
  follow(functionId: string, key: string, scope: CallScope, onValue: (bytes: Uint8Array) => void): Promise<never>
}

/** Loads them. The feature of entities sets it in every actor. */
export const guestEntities: RuntimeState<() => Promise<GuestEntities>> = new RuntimeState()
