import type { Ring } from '../../node/async/ring.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { GreenroomError } from '../../node/errors/errors.ts'
import type { Network } from '../../node/network/network.ts'
import type { Identity } from '../../node/network/security/identity.ts'
import { PerActor } from '../../node/scopes/per-actor.ts'
import type { Target } from '../../rpc/caller/target.ts'
import type { Rpc } from '../../rpc/rpc.ts'
import type { InitialSync } from './initial-sync.ts'
import type { Input, PeerHint } from '../core/state/input.ts'
import type { CoreOptions, CoreState } from '../core/state/state.ts'
import type { Refusals } from './inbox.ts'
import type { EarlyStream } from './neighbours.ts'
import type { OwnMetadata } from './own-metadata.ts'
import type { Profile } from '../records/profile.ts'
import type { LeadershipSnapshot } from './snapshot.ts'
import type { Rendezvous } from '../rendezvous/rendezvous.ts'
import type { DiscoveryTraffic } from './traffic.ts'
import type { SeatFile } from './seat-file.ts'
import type { Registry } from '../core/registry/registry.ts'
import type { Adverts } from '../records/adverts.ts'
import type { SignedRecord } from '../records/record.ts'
import type { Ban } from '../records/ban.ts'
import type { Event } from '../core/state/effect.ts'

/** What a root needs for elections, besides the quorum. */
export interface ElectionOptions extends Pick<CoreOptions, 'seeds' | 'isInvited' | 'hasMet' | 'resetAfterMs'> {
  /** Absent if the root cannot vote. */
  readonly seat?: SeatFile | 'memory' | undefined
}

export interface DiscoveryOptions {
  readonly network: Network
  readonly identity: Identity
  readonly rpc: Rpc
  /** The actor's scope. */
  readonly scope: CancelScope
  readonly self: Target
  /** Peer id of the tree's root. */
  readonly root: string
  readonly mesh: string
  readonly parent?: Target | undefined
  /** Incarnation of the parent: a child's is never lower. */
  readonly parentInc?: number | undefined
  /** The stream to the parent, if already opened. */
  readonly early?: EarlyStream | undefined
  /** The parent's registry, if it was sent at spawn. */
  readonly answer?: InitialSync | undefined
  readonly modules: readonly string[]
  readonly metadata: OwnMetadata
  readonly profile: Profile
  /** The newest secret of the mesh, for a root that keeps a ledger of it. */
  readonly secret?: (() => Uint8Array) | undefined
  readonly rendezvous?: Rendezvous | undefined
  /** The declared electorate: names of electors, or how many. */
  readonly quorum?: readonly string[] | number | undefined
  /** Roots only. */
  readonly election?: ElectionOptions | undefined
  /** The highest term offset that this root's machine has seen. */
  readonly keptOffset?: number | undefined
  /** Whether the mesh may exist on other machines. The first arbiter then waits out its leases. */
  readonly mayHaveRival?: boolean | undefined
  /** Called before discovery starts. */
  readonly onCreated?: (discovery: Discovery) => void
  /** Seed roots, which may include this actor. */
  readonly join?: readonly PeerHint[] | undefined
  /** Further seeds, from the address book. Unlike `join`, they are seeds only at the start. */
  readonly remembered?: readonly PeerHint[] | undefined
  /** How many searches for further seeds a root waits for. Each ends with the input `searched`, or by the timeout. */
  readonly searches?: number | undefined
  /** Whether a root waits only briefly for silent seeds, unless other roots run on its machine. */
  readonly waitsBriefly?: boolean | undefined
}

/** Work that runs under the claim with this id and name. */
export interface ClaimedWork {
  readonly id: number
  readonly name: string
  /** Never rejects. */
  readonly ended: Promise<void>
}

type FedInput = 'remembered' | 'searched' | 'pull' | 'seeds' | 'reset' | 'arbiterWork' | 'claimSet' | 'unclaim'

/** The actors that look-ups find. */
export type Directory = Pick<Registry, 'get' | 'find' | 'members' | 'actors'>

/** The discovery layer of one actor: the pure core with libp2p, timers and the rendezvous around it. */
export interface Discovery {
  readonly self: Target
  readonly rpc: Rpc
  readonly mesh: string
  /** Peer id of the tree's root. */
  readonly root: string
  /** The actor's scope. */
  readonly scope: CancelScope
  /**
   * Cancelled after the actor's clean-up, which may still do look-ups. It ends all waits on discovery, including waits
   * in scopes that outlive the actor.
   */
  readonly life: CancelScope
  /** Aborted when the actor begins to drain. */
  readonly draining: AbortController
  /** Aborts when an orderly end begins to wait for the actor's calls. */
  readonly finishing: AbortController
  /** Incarnation of this actor. */
  readonly inc: number
  /** The core's state. Do not modify it. */
  readonly state: CoreState
  /** The registry, except in a guest, which adds the actors that its gateway shows. */
  directory: Directory
  /** Counts of refused messages. */
  readonly refusals: Refusals
  readonly traffic: DiscoveryTraffic
  /** Recent arbiter changes. */
  readonly arbiterChanges: Ring<LeadershipSnapshot>
  readonly metadata: OwnMetadata
  /** The bodies of `Claim.run` that have not ended. */
  readonly claimedWork: Set<ClaimedWork>
  /** The core's clock in milliseconds. Compare the core's times only with this. */
  now(): number
  /** Resolves after the first sync, or when there is no peer to sync with. */
  joined(): Promise<void>
  /** Subscribes to all events. Returns an unsubscribe function. */
  onEvent(listener: (event: Observation) => void): () => void
  /** A look-up's dial failed: a root is dialled again to verify it. A child is left to its parent. */
  lookupFailed(peerId: string): void
  /** Whether there is a connection to a peer, or one that only waits for the peer's handshake. */
  hasRoute(peerId: string): boolean
  /** Why the last search found no route to a peer, with the cure; undefined if it has been connected since. */
  whyNoRoute(peerId: string): string | undefined
  /** Replaces the set of banned peers, and removes them and their descendants. */
  ban(peerIds: readonly string[]): void
  /** Replaces the set of actors whose silence is explained by a debugger. */
  setPaused(peerIds: readonly string[]): void
  /** Emits an event from outside the core. */
  report(event: Observation): void
  /** Addresses of roots that may not be known yet. */
  hint(peers: readonly PeerHint[]): void
  /** Dials a root once, and links to it if it answers. It never rejects. */
  dial(peerId: string, addrs: readonly string[], withinMs: number): Promise<void>
  /** Says whether a root that this one was told of is missing. @param seed describes it, for warnings */
  noteSeed(seed: string, isMissing: boolean): void
  /** Publishes new addresses, best first, in this actor's record and in the rendezvous. */
  moved(addresses: readonly string[]): Promise<void>
  /** Re-signs this actor's record with a proof of the new secret. */
  secretChanged(): void
  /** Replaces some of the adverts in a root's record. */
  advertise(changed: Partial<Adverts>): void
  /** Merges a record that a peer has sent in a call. Returns false if it is invalid, or the peer is over its limits. */
  learn(from: string, signed: SignedRecord): Promise<boolean>
  /** The registry for a new child; undefined if it does not fit into one message. */
  initialSync(): InitialSync | undefined
  /** Resolves when a descendant is in the registry, with these groups, or after a short timeout. */
  whenRegistered(peerId: string, groups?: readonly string[]): Promise<void>
  /** Reports that a child of this process has exited. */
  childEnded(peerId: string): void
  /** Reports that another root's process has certainly exited. This ends its leases. */
  rootEnded(peerId: string, inc: number): void
  /** Requests a claim under a new id. The outcome arrives as events. */
  claim(id: number, name: string, replicas?: number): void
  /** Releases a claim. */
  unclaim(id: number): void
  /** Releases all claims except those whose work still runs. Their leases run out. Waits for an arbiter's answer. */
  releaseClaims(waitMs: number): Promise<void>
  /** Tells the core of something that it cannot see. */
  feed(input: Extract<Input, { type: FedInput }>): void
  /** Announces that this actor has left. An elector does so only when it is off the roll. */
  leave(): void
  /** Waits for that announcement, and makes it after this many milliseconds in any case. */
  untilLeft(waitMs: number): Promise<void>
  close(): Promise<void>
}

const discoveries = new PerActor<Discovery>()

/** @throws GreenroomError `NO_ACTOR` when no actor is running in this process */
export function currentDiscovery(): Discovery {
  return discoveries.require()
}

/**
 * For elections and claims. A guest would hold them in its own private mesh, where they exclude nobody.
 *
 * @throws GreenroomError `NO_ACTOR`, `ONLY_A_GUEST`
 */
export function memberDiscovery(): Discovery {
  const discovery = currentDiscovery()
  if (discovery.directory === discovery.state.registry) return discovery
  throw new GreenroomError(
    'ONLY_A_GUEST',
    "a guest has no part in claims or the arbiter: ask for a member's invitation",
  )
}

/** Registers the discovery of an actor. Returns a function that unregisters it. */
export function makeCurrent(discovery: Discovery): () => void {
  return discoveries.set(discovery, discovery.scope)
}

/** Events that originate outside the core. */
type ShellEvent =
  /** The first discovery stream to a neighbour opened, or the last one closed. */
  | { readonly type: 'linkUp' | 'linkDown'; readonly peerId: string }
  /** A peer violated the discovery or RPC protocol. */
  | { readonly type: 'breach'; readonly peerId: string; readonly why: string }
  /** A dialled root shares no secret with this actor, or is in another mesh. Or another member has `replaced` it. */
  | { readonly type: 'strange' | 'replaced'; readonly peerId: string; readonly addrs: readonly string[] }
  | { readonly type: 'banned' | 'unbanned'; readonly ban: Ban }
  /** The secret of the mesh has changed. */
  | { readonly type: 'rotated'; readonly epoch: number; readonly by: { readonly id: string; readonly name: string } }

/** Any internal event of the discovery layer. */
export type Observation = Event | ShellEvent
