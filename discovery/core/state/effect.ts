import type { ActorRecord, ActorStatus } from '../../records/record.ts'
import type { TimerName } from './input.ts'
import type { Facts, Message } from './messages.ts'
import type { StoredSeat } from './seat-state.ts'
import type { Change } from '../registry/change.ts'
import type { Fence, Token } from './token.ts'
import type { ClaimLimit } from './claim-messages.ts'

/** An action for the shell. Effects must be performed in order. */
export type Effect =
  /** Send on the discovery stream to a neighbour; dropped when there is none. */
  | { readonly type: 'send'; readonly to: string; readonly message: Message }
  /** Publish by gossip to all roots. */
  | { readonly type: 'publish'; readonly message: Facts }
  /** Close the discovery stream. The connection stays open for calls, unless it is unresponsive. */
  | { readonly type: 'drop'; readonly peerId: string; readonly unresponsive: boolean }
  /** Dial with a timeout in milliseconds and answer with `dialled`. An existing connection counts as `reached`. */
  | { readonly type: 'dial'; readonly peerId: string; readonly addrs: readonly string[]; readonly within: number }
  /** Feed a `timer` input at this time on the core's clock. Replaces the timer of the same name. */
  | { readonly type: 'setTimer'; readonly name: TimerName; readonly at: number }
  | { readonly type: 'clearTimer'; readonly name: TimerName }
  /** Sign this actor's current record with this version and status, and the seat's `advert`, and answer with `own`. */
  | {
      readonly type: 'sign'
      readonly inc: number
      readonly rev: number
      readonly seq: number
      readonly status: ActorStatus
    }
  /** Replace the seat's file, and answer with `persisted`. One at a time. */
  | { readonly type: 'persist'; readonly stored: StoredSeat }
  /** Take the machine's seat if the root `from` has it, or none that runs. Answer with `seatFound`. */
  | { readonly type: 'takeSeat'; readonly from: string }
  | { readonly type: 'emit'; readonly event: Event }

/**
 * - `differs`: the named roots have another electorate.
 * - `doubled`: two live roots have this elector's name.
 * - `incomplete`: a new electorate waits for the named roots, or for any if none are named.
 */
export type ElectorateProblem = 'differs' | 'doubled' | 'incomplete'

/** How a claim ended. */
export type ClaimLoss = 'fenced' | 'lease' | 'released'

/** An event that the core emits. */
export type Event =
  | Change
  /** The first sync is complete. `alone` means that there was no peer to sync with. */
  | { readonly type: 'joined'; readonly alone: boolean }
  /** The arbiter changed; `token` is null while there is none. */
  | { readonly type: 'arbiter'; readonly token: Token | null; readonly self: boolean }
  /** This root has made its machine the only seat. */
  | { readonly type: 'reset' }
  /** The declared electors cannot vote. */
  | { readonly type: 'electorate'; readonly problem: ElectorateProblem; readonly names: readonly string[] }
  /** A claim was granted. */
  | { readonly type: 'claimed'; readonly id: number; readonly name: string; readonly fence: Fence }
  /** A claim waits for `holder`, or for the arbiter's grace period if that is null. */
  | { readonly type: 'claimWaits'; readonly id: number; readonly holder: string | null }
  /** A claim was superseded by a higher fence, expired or was released. */
  | {
      readonly type: 'claimLost'
      readonly id: number
      readonly name: string
      readonly why: ClaimLoss
      readonly holder: string | null
    }
  | { readonly type: 'claimRefused'; readonly id: number; readonly limit: ClaimLimit }
  /** The final messages of a leaving actor are sent, so its streams may be closed. */
  | { readonly type: 'left' }
  /** `by` suspects a root. */
  | { readonly type: 'suspected'; readonly peerId: string; readonly by: string }
  /** A suspected root proved that it is alive. */
  | { readonly type: 'refuted'; readonly peerId: string }
  /** This actor became a candidate. */
  | { readonly type: 'stands'; readonly term: number }
  /** This actor refuted an accusation. */
  | { readonly type: 'accused'; readonly by: string }
  /** Another process keeps using this actor's identity. */
  | { readonly type: 'conflict'; readonly record: ActorRecord | undefined }
  /** An unreachable seed was dropped. */
  | { readonly type: 'seedLost'; readonly peerId: string; readonly outcome: 'refused' | 'failed' }
