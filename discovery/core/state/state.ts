import type { Profile } from '../../records/profile.ts'
import type { ActorRecord, ActorStatus } from '../../records/record.ts'
import { Arrivals } from './arrivals.ts'
import { ClaimState } from './claim-state.ts'
import type { Effect, Event } from './effect.ts'
import { Election } from './election-state.ts'
import type { Digest, Fact, VerifiedRecord } from '../registry/fact.ts'
import type { PeerHint, TimerName } from './input.ts'
import { Liveness, type Lost, type Sample } from './liveness.ts'
import { coreLimits, type CoreLimits } from '../registry/limits.ts'
import type { Members } from '../registry/members.ts'
import type { Message } from './messages.ts'
import type { Quorum } from './quorum.ts'
import { Registry } from '../registry/registry.ts'
import { type SeatOptions, SeatState, type Seeds } from './seat-state.ts'
import { withTermOffset } from './term-offset.ts'
import type { Token } from './token.ts'
import type { Version } from '../registry/version.ts'

export interface CoreOptions {
  readonly profile: Profile
  /** The declared electorate, if any. */
  readonly quorum?: Quorum | undefined
  /** Absent in an actor that can never vote. */
  readonly seat?: SeatOptions | undefined
  /** What is known of the option `join` at the start; absent without that option. */
  readonly seeds?: Seeds | undefined
  /** Whether this machine has joined by an invitation, and so founds nothing. */
  readonly isInvited?: boolean | undefined
  /** Whether this machine remembers another. Without a roll, it then founds nothing alone. */
  readonly hasMet?: boolean | undefined
  /** The milliseconds without an arbiter after which this root resets the roll; default never. */
  readonly resetAfterMs?: number | undefined
  /** Lower bounds than `coreLimits`, for tests. */
  readonly limits?: Partial<CoreLimits>
  /** The registry's initial content; default empty. */
  readonly members?: Members | undefined
}

/** A neighbour whose discovery stream is up. */
export class NeighbourLink {
  /** The seed addresses at which it was found, for redialling until its record is known. */
  readonly seed: readonly string[] | undefined
  /** Whether it leads to another machine, without a relay. */
  isRemote: boolean
  /** When its last message arrived. */
  heardAt = -Infinity
  /** The mismatch at the last digest comparison. */
  differs: DigestMismatch | undefined
  /** Nothing is pulled from it before that time. */
  pullAt = -Infinity
  /** Pulls in a row that changed nothing. */
  futile = 0
  /** Rate limit of pages to this neighbour: the time at which its leaky bucket is empty. */
  drainedAt = -Infinity
  /** Since when the link has been unneeded. */
  idleSince: number | undefined
  /** Consecutive probes that were answered only indirectly. */
  unansweredProbes = 0
  /** Set when the neighbour sees more actors than this isolated root; `settled` once sampling is done. */
  ahead: 'unsettled' | 'settled' | undefined
  /** Whether a sync with it has finished. */
  isSynced = false
  /** While it has not joined: its hops to a root with an open seed. See `swim/joining.ts`. */
  joining: number | undefined
  /** The same of this root, as last sent to it. */
  toldJoining: number | undefined

  constructor(seed: readonly string[] | undefined, isRemote: boolean) {
    this.seed = seed
    this.isRemote = isRemote
  }
}

/** A digest mismatch. `since` is when this pair was first seen, `first` when the mismatch began. */
interface DigestMismatch {
  readonly own: Digest
  readonly theirs: Digest
  readonly since: number
  readonly first: number
}

/** Enough of a fact to compare it with another about the same actor. */
export interface FactVersion extends Version {
  readonly state: 'up' | 'suspect' | 'dead' | 'left'
}

/** A pull in progress. */
export interface Pull {
  readonly link: NeighbourLink
  /** The neighbour's last known digest. */
  readonly digest: Digest
  /** Everything before it has been compared. */
  position: number
  /** When the pull times out unless a page arrives. */
  deadline: number
  answered: boolean
  pages: number
  /** Whether it changed either registry. */
  news: boolean
  /** The versions in the page that is coming in, by peer id. */
  readonly theirs: Map<string, FactVersion>
}

/** A wanted neighbour that is not connected. */
export interface Dial {
  readonly peerId: string
  addrs: readonly string[]
  /** The incarnation that the addresses belong to; undefined for a seed. */
  inc: number | undefined
  nextAt: number
  /** The earliest time for the dial while the mesh shows load. */
  turnUnderLoad: number
  /** Only the shell ends a dial, because its timeout leaves out the time in which this process could not run. */
  isRunning: boolean
  /** Skips the concurrency limit and backoff, to verify a closed connection or to get past silent seeds. */
  urgent: boolean
  refusals: number
  failures: number
  /** The addresses changed during the dial, so its result is ignored. */
  outdated: boolean
  /** A look-up or call failed, so the root is dialled even if it is not a wanted neighbour. */
  verify: boolean
  /** The peer has completed the handshake, although its stream is not up. */
  answered: boolean
  /** The last neighbour that has reached the peer for this root. */
  helper?: string
}

/** Facts queued for the next batch. */
class Outbox {
  /** For the whole mesh, by subject. */
  readonly mesh = new Map<string, Fact>()
  /** For this actor's children, by subject. */
  readonly children = new Map<string, Fact>()
  claimToMesh = false
  claimToChildren = false
}

/** The whole state of one actor's discovery. Made by `createCore`, changed by `step` alone. */
export class CoreState {
  readonly profile: Profile
  readonly limits: CoreLimits
  readonly quorum: Quorum | undefined
  readonly seat: SeatState | undefined
  readonly resetAfterMs: number | undefined
  readonly registry: Registry
  own: VerifiedRecord | undefined
  /** The pending `sign` effect. */
  signing: (Version & { readonly status: ActorStatus }) | undefined
  reclaims = 0
  /** Whether it has announced its end. */
  leaving = false
  joined = false
  /** When a joining root stops waiting for silent seeds. Infinity for any other actor. */
  joinBy = Infinity
  /** Whether the first seeds have been added. */
  hasSeeds = false
  /** The searches for further seeds that have not ended. */
  searches = 0
  /** Describes each root that this one was told of, and cannot find. */
  readonly missingSeeds = new Set<string>()
  parentAddrs: readonly string[] = []
  /** How often the parent's stream has come up. */
  parentLinks = 0
  readonly links = new Map<string, NeighbourLink>()
  /** By neighbour. */
  readonly pulls = new Map<string, Pull>()
  /** Where the next pull resumes after a busy neighbour cut one short. */
  pullFrom = 0
  /** Rate limit of pages to all neighbours: the time at which the leaky bucket is empty. */
  drainedAt = 0
  readonly dials = new Map<string, Dial>()
  /** Seed addresses that differ from a root's record. */
  readonly hints = new Map<string, readonly string[]>()
  readonly lost = new Map<string, Lost>()
  /** Lost roots on other machines whose ports refuse. They are dialled less often. */
  readonly refusing = new Map<string, Lost>()
  /** The roots of the address book, and the count of their dials. */
  remembered: readonly PeerHint[] = []
  rememberedDials = 0
  /** When lost roots are next dialled. */
  lostAt = Infinity
  /** Set while this root checks whether a lost mesh is reachable again. */
  sample: Sample | undefined
  /** When unneeded links are next dropped. */
  trimAt = -Infinity
  readonly liveness = new Liveness()
  /** Records of these peers and their descendants are ignored. */
  banned: ReadonlySet<string> = new Set()
  /** By actor: the incarnation whose release is below the floor. Its records and messages are ignored. */
  readonly tooOld = new Map<string, number>()
  /** Children known to have exited, regardless of records that arrive later. */
  readonly exited = new Set<string>()
  /** By root: the incarnation whose process is known to have exited. */
  readonly exitedRoots = new Map<string, number>()
  readonly outbox = new Outbox()
  readonly arrivals = new Arrivals()
  readonly election = new Election()
  readonly claims = new ClaimState()
  readonly timers = new Map<TimerName, number>()
  /** The arbiter that was last emitted. */
  arbiter: Token | null = null
  readonly counters = newCounters()

  constructor({
    profile,
    limits,
    quorum,
    seat,
    seeds,
    isInvited = false,
    hasMet = false,
    resetAfterMs,
    members,
  }: CoreOptions) {
    this.profile = profile
    this.limits = { ...coreLimits, ...limits }
    this.quorum = quorum
    this.seat = seat && new SeatState(seat, seeds)
    this.resetAfterMs = resetAfterMs
    this.election.seeds = seeds
    this.election.isInvited = isInvited
    this.election.hasMet = hasMet
    this.registry = new Registry(profile, this.limits, members)
  }
}

/** The state at one time of the core's clock. */
export interface Moment {
  readonly state: CoreState
  readonly now: number
}

/** The context in which the core handles one input. */
export interface Step extends Moment {
  readonly rng: () => number
  readonly effects: Effect[]
  /** Roots, links or this actor's role changed, so dials and the election must be reviewed. */
  review: boolean
}

/** Makes a core that waits for its `start`. */
export function createCore(options: CoreOptions): CoreState {
  return new CoreState(options)
}

export function ownRecord(state: CoreState): ActorRecord {
  if (state.own === undefined) throw new TypeError("the core's first input must be 'start'")
  return state.own.record
}

/** Sends a message to a neighbour, or drops it if there is no link. */
export function send({ state, effects }: Step, to: string, message: Message): void {
  if (state.links.has(to)) effects.push({ type: 'send', to, message: withTermOffset(state.election, message) })
}

/** Drops a link. Its connection stays open for calls, unless it is unresponsive. */
export function dropLink({ state, effects }: Step, peerId: string, unresponsive = false): void {
  if (state.links.delete(peerId)) effects.push({ type: 'drop', peerId, unresponsive })
}

export function emit({ effects }: Step, event: Event): void {
  effects.push({ type: 'emit', event })
}

/** Sets a timer, unless it is set to that time already. */
export function setTimer({ state, effects }: Step, name: TimerName, at: number): void {
  if (state.timers.get(name) === at) return
  state.timers.set(name, at)
  effects.push({ type: 'setTimer', name, at })
}

/** Sets a timer, unless it is due by that time already. */
export function setTimerBy(step: Step, name: TimerName, at: number): void {
  if (at < (step.state.timers.get(name) ?? Infinity)) setTimer(step, name, at)
}

/** Clears a timer that is set. */
export function clearTimer({ state, effects }: Step, name: TimerName): void {
  if (state.timers.delete(name)) effects.push({ type: 'clearTimer', name })
}

export function isOwnChild(state: CoreState, peerId: string): boolean {
  return state.registry.stored(peerId)?.record.parent === ownRecord(state).peerId
}

/** Diagnostic counters, reported in snapshots. */
function newCounters() {
  return {
    refutations: 0,
    verdicts: 0,
    /** This actor's death declarations that were refuted. */
    falseVerdicts: 0,
    /** Suspicions that this actor raised, and how many were refuted. */
    suspicions: 0,
    falseSuspicions: 0,
    /** Probes sent, answered (directly or indirectly) and missed. */
    probes: 0,
    acks: 0,
    missed: 0,
    /** How often this process found that it had been paused or blocked. */
    lags: 0,
    /** How often this actor returned from isolation and revived the roots that it had declared dead. */
    returns: 0,
    syncs: 0,
    /** Exchanges that were begun because registries differed. */
    pulls: 0,
    /** Pull requests that were deferred. */
    busy: 0,
    /** Accusations with implausible versions. */
    incredible: 0,
    /** Facts ignored because a newer one was known. */
    outdated: 0,
    dropped: 0,
    elections: 0,
    /** Terms rejected as implausibly high. */
    absurdTerms: 0,
    /** Election messages from non-electors or from another electorate. */
    foreignVotes: 0,
  }
}
