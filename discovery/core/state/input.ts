import type { ActorRecord } from '../../records/record.ts'
import type { VerifiedRecord } from '../registry/fact.ts'
import type { Message, State } from './messages.ts'
import type { FoundSeat, Seeds } from './seat-state.ts'

/** The core has at most one timer of each name. */
export type TimerName =
  | 'batch'
  | 'handDown'
  | 'sync'
  | 'join'
  | 'links'
  | 'probe'
  | 'suspicion'
  | 'election'
  | 'ballot'
  | 'beat'
  | 'lease'
  | 'seat'
  | 'claims'
  | 'claimTable'

/**
 * `refused` means that the port is closed or has another peer, and that no relay reaches the peer. `undecided` means that
 * the relays were still being asked when the time was up. `failed` is any less certain failure.
 */
export type DialOutcome = 'reached' | 'refused' | 'undecided' | 'failed'

/** A seed: the addresses of an actor that may not be in the registry yet. */
export interface PeerHint {
  readonly peerId: string
  readonly addrs: readonly string[]
  /** Dial at once regardless of peer id order, because the peer does not know this actor and will not dial. */
  readonly eager?: boolean
}

export type Input =
  /**
   * The first input, with this actor's signed record.
   * - `expectPeers`: wait for a first sync before any election.
   * - `searches`: how many searches for further seeds to wait for. Each ends with `searched`, or by the timeout.
   * - `joinWait`: how long to wait for silent seeds; default that of the profile.
   * - `resumed`: an earlier process may have had the same peer id.
   * - `wallClock`: milliseconds since 1970, for the term offset of a new mesh.
   * - `keptOffset`: the highest term offset that this machine has seen.
   * - `mayHaveRival`: whether the mesh may exist on other machines, unknown to this root.
   * - `answer`: the parent's registry, which lets a child join at once.
   */
  | {
      readonly type: 'start'
      readonly own: VerifiedRecord
      readonly expectPeers?: boolean
      readonly searches?: number | undefined
      readonly joinWait?: number | undefined
      readonly resumed?: boolean | undefined
      readonly wallClock?: number
      readonly keptOffset?: number | undefined
      readonly mayHaveRival?: boolean | undefined
      readonly answer?: (State & Pick<Message, 'offset'>) | undefined
    }
  /** The result of a `sign` effect. */
  | { readonly type: 'own'; readonly own: VerifiedRecord }
  /** This actor's addresses, modules or metadata changed, so its record must be re-signed. */
  | { readonly type: 'changed' }
  /** Addresses from the rendezvous, an invitation or the parent. */
  | { readonly type: 'peers'; readonly peers: readonly PeerHint[] }
  /** The address book has these roots now. */
  | { readonly type: 'remembered'; readonly roots: readonly PeerHint[] }
  /** The option `join` leads to other addresses or roots than before. */
  | { readonly type: 'seeds'; readonly seeds: Seeds }
  /** A search for seeds has ended. */
  | { readonly type: 'searched' }
  /** A root that this one was told of is missing, or no longer. `seed` describes it. */
  | { readonly type: 'seedMissing'; readonly seed: string; readonly isMissing: boolean }
  /** A peer that is being dialled has completed the handshake. */
  | { readonly type: 'answered'; readonly peerId: string }
  /** This actor wants a neighbour's registry now. */
  | { readonly type: 'pull'; readonly peerId: string }
  /** A discovery stream to a neighbour opened, in either direction. `isRemote`: directly to another machine. */
  | { readonly type: 'connected'; readonly peerId: string; readonly isRemote?: boolean }
  /** A neighbour's stream has moved to a direct connection with another machine. */
  | { readonly type: 'movedRemote'; readonly peerId: string }
  /** A neighbour subscribed to gossip. It missed everything published earlier. */
  | { readonly type: 'subscribed'; readonly peerId: string }
  /** Bytes of any protocol have arrived from a suspect, or acknowledgements of a slow send queue on the way to it. */
  | { readonly type: 'received'; readonly peerId: string }
  /** The last connection to a neighbour closed. */
  | { readonly type: 'disconnected'; readonly peerId: string }
  /** The result of a `dial` effect. */
  | { readonly type: 'dialled'; readonly peerId: string; readonly outcome: DialOutcome }
  /** A lookup or a call could not reach an actor. */
  | { readonly type: 'lookupFailed'; readonly peerId: string }
  /** A child process of this actor is gone; how does not matter. */
  | { readonly type: 'childExited'; readonly peerId: string }
  /** Another root's process is gone, as this machine's operating system has confirmed. */
  | { readonly type: 'rootExited'; readonly peerId: string; readonly inc: number }
  /** Replaces the set of banned peers. */
  | { readonly type: 'banned'; readonly peerIds: readonly string[] }
  /** An actor's release is below the floor. */
  | { readonly type: 'tooOld'; readonly record: ActorRecord }
  /** Replaces the set of actors that a debugger has paused. */
  | { readonly type: 'paused'; readonly peerIds: readonly string[] }
  /** This actor wants a name; `id` is new. */
  | { readonly type: 'claim'; readonly id: number; readonly name: string; readonly replicas?: number | undefined }
  /** Claims names by id. They do not count towards `claimsPerActor`. */
  | { readonly type: 'claimSet'; readonly set: string; readonly names: ReadonlyMap<number, string> }
  /** Releases claims. */
  | { readonly type: 'unclaim'; readonly ids: readonly number[] }
  /** A parsed message; `from` is the authenticated neighbour that sent it or, for gossip, passed it on. */
  | { readonly type: 'message'; readonly from: string; readonly via: 'stream' | 'gossip'; readonly message: Message }
  /** A timer fired. Early, late and stale timers are harmless. */
  | { readonly type: 'timer'; readonly name: TimerName }
  /** The result of a `persist` effect. */
  | { readonly type: 'persisted'; readonly isSaved: boolean }
  /** The result of a `takeSeat` effect; undefined if it has failed. */
  | { readonly type: 'seatFound'; readonly found: FoundSeat | undefined }
  /** An operator says that the missing electors are gone for good. */
  | { readonly type: 'reset' }
  /** The work of a `runOnArbiter` has begun (1) or ended (-1). */
  | { readonly type: 'arbiterWork'; readonly change: 1 | -1 }
  /** This actor is shutting down. An elector first waits to be taken off the roll, unless it has no time left. */
  | { readonly type: 'leave'; readonly isUrgent?: boolean }
