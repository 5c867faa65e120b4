import * as option from '../../node/input/option-types.ts'
import type { OptionTypes } from '../../node/input/read-options.ts'
import type { ProfileName } from '../records/profile.ts'
import type { ActorRef } from '../../node/errors/errors.ts'

/** Default number of members in a page. */
export const SNAPSHOT_MEMBERS = 1_000
/** Maximum members in a page, and maximum entries in each other list. */
export const MAX_SNAPSHOT_ENTRIES = 10_000
/** Maximum ended actors in a snapshot. */
export const SNAPSHOT_ENDED = 100

/** Options for `discovery.snapshot`. */
export interface SnapshotOptions {
  /** Page size, 0 to 10,000 actors; default 1,000. */
  readonly limit?: number
  /** The `next` cursor of the previous page. Default: the first page. */
  readonly after?: string
}

export const SNAPSHOT_OPTIONS: OptionTypes<SnapshotOptions> = {
  limit: option.integer(0, MAX_SNAPSHOT_ENTRIES),
  after: option.string(),
}

/**
 * One actor's view of its mesh at one moment, as JSON-compatible data. Absent values are null and times are in
 * milliseconds. Later versions may add fields but never remove any.
 */
export interface DiscoverySnapshot {
  /** When the snapshot was taken, since the epoch. */
  readonly at: number
  readonly mesh: string
  readonly profile: ProfileName
  readonly self: SelfSnapshot
  /** The arbiter as far as this actor knows. */
  readonly arbiter: ArbiterSnapshot | null
  readonly election: ElectionSnapshot
  /** The last 32 arbiter changes that this actor saw, oldest first. */
  readonly reigns: readonly LeadershipSnapshot[]
  /** A hash of all visible actors and their versions. Actors with the same view have the same digest. */
  readonly digest: string
  readonly counts: {
    /** Live actors that are known, this one included. */
    readonly actors: number
    readonly roots: number
    /** Records whose ancestor is gone, kept in case it was wrongly declared dead. */
    readonly hidden: number
    /** Tombstones, which stop old records from reappearing. */
    readonly ended: number
    readonly suspects: number
    /** Neighbours whose discovery stream is up. */
    readonly links: number
    /** Wanted neighbours that are not connected. */
    readonly dials: number
    /** Roots that were declared dead and are redialled periodically. */
    readonly lost: number
  }
  /** A page of the live actors, the oldest first. */
  readonly members: readonly MemberSnapshot[]
  /** `after` of the next page; null when this is the last one. */
  readonly next: string | null
  /** Suspected roots, sorted by peer id; at most 10,000. */
  readonly suspicions: readonly SuspicionSnapshot[]
  /** The last 100 actors that ended, newest first. */
  readonly ended: readonly EndedSnapshot[]
  /**
   * Roots that were declared dead in the last day, but may only be cut off. Sorted by peer id; at most 10,000. Missing
   * for a guest without the right `see`.
   */
  readonly lost?: readonly ActorRef[]
  /** The `lost` roots that this one has shut out, because their release is too old. Missing if there are none. */
  readonly tooOld?: readonly ActorRef[]
  /** Neighbours, sorted by peer id; at most 10,000. */
  readonly links: readonly ActorRef[]
  /**
   * The messages from other roots that told this root something new in the last 5 seconds, oldest first; at most 32.
   * Missing for a guest without the right `see`.
   */
  readonly arrivals?: readonly ArrivalSnapshot[]
  /** Pending dials, sorted by peer id; at most 10,000. */
  readonly dials: readonly DialSnapshot[]
  /** Names that this actor claims, in the order of the claims. */
  readonly claims: readonly ClaimSnapshot[]
  /** Counts since the actor started: probes, verdicts, refutations, elections, syncs, refused messages and more. */
  readonly counters: Readonly<Record<string, number>>
}

/** The actor that took the snapshot. */
export interface SelfSnapshot extends ActorRef {
  readonly root: string
  /** Peer id of the actor that started it; null for a root. */
  readonly parent: string | null
  readonly incarnation: number
  /** Whether its first sync is complete. */
  readonly joined: boolean
  readonly leaving: boolean
  /** Multiplier of its probe timeouts (Lifeguard's local health): 1 when healthy, at most 8. */
  readonly stretch: number
  /** The fraction of its recent probes that were answered, 0 to 1. */
  readonly heard: number
}

/** The arbiter in a snapshot. */
export interface ArbiterSnapshot extends ActorRef {
  readonly term: number
  readonly incarnation: number
  /** Whether the arbiter took this snapshot. */
  readonly self: boolean
  /** Always false. */
  readonly provisional: boolean
}

/** The state of the election in a snapshot. */
export interface ElectionSnapshot {
  /** `elastic`: the arbiter chooses its electors; `quorum`: declared electors do. */
  readonly mode: 'elastic' | 'quorum'
  /** The highest term seen. */
  readonly term: number
  /** The voters: the peer ids of the `electors` that are in the mesh, or the names of all declared ones. */
  readonly committee: readonly string[]
  /** The roll. Empty in a child, and before the mesh is founded. Missing in a snapshot of the last release. */
  readonly electors?: readonly ElectorSnapshot[]
  /** While a root knows no arbiter: who is missing, and what to do. Missing in a snapshot of the last release. */
  readonly waits?: string | null
  /** The role of the actor that took the snapshot. */
  readonly role: 'arbiter' | 'candidate' | 'elector' | 'none'
}

/** A machine on the roll, or a declared elector. */
export interface ElectorSnapshot {
  /** The name of one of its roots. */
  readonly name: string
  /** The root that votes for it; null while none is in the mesh. */
  readonly id: string | null
  /** The address of its port. */
  readonly address: string | null
}

/** A live actor in a snapshot. */
export interface MemberSnapshot extends ActorRef {
  /**
   * An actor that is `up` works normally. A `leaving` one answers calls, but look-ups skip it. A `suspect` may be
   * dead.
   */
  readonly status: 'up' | 'leaving' | 'suspect'
  readonly root: string
  readonly parent: string | null
  /** Boot time since the epoch, by its own clock. Actors are ordered by it. */
  readonly incarnation: number
  /** How many suspicions it has refuted in this incarnation. */
  readonly refutations: number
  /** How many times its record has changed. */
  readonly changes: number
  readonly addresses: readonly string[]
  readonly modules: readonly string[]
  readonly tags: readonly string[]
  readonly groups: readonly string[]
  readonly version: string | null
  /** Whether it is a neighbour of the actor that took the snapshot. */
  readonly linked: boolean
}

/** A root that is suspected to be dead. */
export interface SuspicionSnapshot {
  readonly accused: ActorRef
  /** The accusers; at most 4. */
  readonly by: readonly ActorRef[]
  /** How long it has been suspected. */
  readonly forMs: number
  /** Time until it is declared dead, unless it refutes the suspicion. */
  readonly inMs: number
}

/** An actor that has ended, in a snapshot. */
export interface EndedSnapshot {
  readonly id: string
  readonly incarnation: number
  /** Whether it shut down or was declared dead. */
  readonly how: 'left' | 'dead'
  /** The actor that first reported it. */
  readonly by: ActorRef
  readonly agoMs: number
}

/** A message that has told a root something new. */
export interface ArrivalSnapshot {
  /** Counts that root's arrivals, from 1. */
  readonly serial: number
  /** The root that passed the message on, which need not be its source. */
  readonly from: ActorRef
  /** The first change in the message, and the actor that it is about. */
  readonly change: 'up' | 'updated' | 'down' | 'suspected'
  readonly actor: ActorRef
  readonly agoMs: number
}

/** A wanted neighbour that is not connected. */
export interface DialSnapshot extends ActorRef {
  /** Time until the next dial; 0 while one is in progress. */
  readonly inMs: number
  readonly refusals: number
  readonly failures: number
}

/** A name that the actor holds or waits for. */
export interface ClaimSnapshot {
  readonly name: string
  /** The fencing token's term and serial number when it is held. */
  readonly held: { readonly term: number; readonly serial: number } | null
  /** The other actor that holds the name, if known. */
  readonly holder: ActorRef | null
}

/** A change of arbiter as seen by one actor; plain data. */
export interface LeadershipSnapshot {
  /** When this actor saw the change, in milliseconds since the epoch. */
  readonly since: number
  readonly term: number
  /** Null while there was no arbiter. */
  readonly arbiter: ActorRef | null
  /** Always false. */
  readonly provisional: boolean
}
