import type { Need } from './needs.ts'
import type { Builtins } from '../functions/builtins.ts'

/** A served call. The guard notes its needs, so that it can end the call when the peer loses one. */
export interface GuardedCall {
  readonly peer: string
  needs: readonly Need[] | undefined
}

/** Applies `decide` to the requests that an actor serves. An actor without a guard serves every member. */
export interface Guard {
  /** Takes a peer's KINSHIP frame. `grants` is untrusted. */
  greet(peer: string, isOwnTree: boolean, grants: unknown): void
  /** Checks a call, and notes its needs in the task. @throws NotGranted */
  admit(task: GuardedCall, functionId: string, args: readonly unknown[], builtins: Builtins): void
  /** The same for a call that this root would make on the peer's behalf. @throws NotGranted */
  admitRelay(task: GuardedCall, functionId: string, builtins: Builtins): void
  /** @throws NotGranted */
  require(peer: string, need: Need): void
  allows(peer: string, need: Need): boolean
}
