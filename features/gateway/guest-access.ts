import type { ActorRef, Cancelled } from '../../node/errors/errors.ts'
import type { Need } from '../../rpc/access/needs.ts'
import type { Right } from '../../rpc/access/rights.ts'
import type { GuestQuota } from './guest-quota.ts'

/** What a connection may do: by an invitation, or by a user's login. */
export interface GuestAccess {
  readonly can: readonly Right[]
  /** When its requests begin to be refused, in epoch milliseconds. */
  readonly expires: number
  readonly quota: GuestQuota
  /** Undefined for an invitation. */
  readonly user?: string
  readonly showError?: ((error: Error) => boolean | undefined) | undefined
  allows(need: Need): boolean
  /** @throws NotGranted */
  require(need: Need, guest: ActorRef): void
  /** Returns a function that unsubscribes. */
  onEnd(listener: (reason: Cancelled) => void): () => void
  // A login has none of the following. It ends with its connection, and leaves nothing in the history.
  /** @throws NotGranted */
  throwIfEnded?(): void
  record?(guest: ActorRef, what: string, subject?: ActorRef): void
}
