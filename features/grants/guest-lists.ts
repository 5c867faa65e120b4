import type { ActorRef } from '../../node/errors/errors.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { GrantInfo } from './grant-info.ts'

/** Lets `can` and `revoke` cover a gateway's guests. */
export interface GuestList {
  /** One entry for each known guest of each invitation that has not expired. */
  list(): Promise<GrantInfo[]>
  /** Stores the revocation of an invitation's id or a guest's peer id, and cancels its calls. Returns what it ended. */
  revoke(id: string, by: ActorRef, why: string): Promise<GrantInfo[]>
}

export const guestLists = new WeakMap<ActorRuntime, GuestList>()
