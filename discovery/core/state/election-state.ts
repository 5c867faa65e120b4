import type { Profile } from '../../records/profile.ts'
import type { RollEntry } from './election-messages.ts'
import type { PersistedVotes, Quorum } from './quorum.ts'
import type { LeaderClaim, Token } from './token.ts'

/** A candidacy; its committee is fixed when it begins. */
export interface Candidacy {
  phase: 'asking' | 'standing'
  readonly term: number
  /** The term offset when the candidacy left its PreVote. */
  offset: number
  /** Seats: peer ids of an elastic committee, names of declared electors. */
  readonly committee: readonly string[]
  readonly granted: Set<string>
  readonly refused: Set<string>
  /** When the votes were asked for: a won lease counts from here. */
  sentAt: number
  /** The longest profile among the voters so far. A voter may be gone from the registry when the election is won. */
  longest: Profile
}

/** A vote or a reply to a heartbeat. */
interface Acknowledgement {
  /** When the request was sent. */
  readonly sentAt: number
  /** The shorter of the member's and the arbiter's profile. The member's promise lasts at least for its lease. */
  readonly profile: Profile
}

/** The state that only the arbiter has (Raft's leader state). */
export interface Leadership {
  readonly token: Token
  /** The term offset of its fencing tokens. */
  readonly offset: number
  /** The committee whose majority sustains the lease: the one that voted, or a later one that has acknowledged. */
  committee: readonly string[]
  /** A changed committee that has not acknowledged yet. */
  pending: { readonly committee: readonly string[]; readonly since: number } | undefined
  /** Since when the registry has shown another committee than the confirmed one. */
  unsettledSince: number | undefined
  heartbeat: number
  readonly sentAt: Map<number, number>
  /** By committee member: its last acknowledgement. */
  readonly acked: Map<string, Acknowledgement>
  leaseUntil: number
  /** The shortest profile in the committee. It sets the heartbeat interval, and the longest lease of a claim. */
  shortest: Profile
  /** The longest profile among the voters. No earlier arbiter granted a longer lease, since one of them sustained it. */
  readonly longest: Profile
  /** The previous arbiter and the end of its lease, which was not awaited because it was declared dead. */
  readonly former: { readonly peerId: string; readonly until: number } | undefined
}

/** The root that an arbiter hands over to, and the token that it has resigned. */
export interface Successor {
  readonly peerId: string
  readonly token: Token
}

/** Another elector's roll entry, received in this incarnation. */
interface Heard extends RollEntry {
  readonly peerId: string
}

/** A vote file write in progress, and the action that follows it. */
export interface PendingWrite {
  readonly id: number
  readonly votes: PersistedVotes
  readonly next:
    | { readonly do: 'agree' | 'settle' }
    | { readonly do: 'stand'; readonly candidacy: Candidacy }
    | { readonly do: 'vote'; readonly to: string; readonly term: number }
}

/** A root's state in a declared electorate. */
export class Elector {
  /** The names of the electors, which may exclude this root. */
  roll: readonly string[] | undefined
  settled = false
  /** The highest term in which an earlier incarnation may have voted. */
  floor = 0
  /** No votes before this time, because an earlier process's promises are unknown. */
  awakeAt = -Infinity
  /** Roll call answers by name, until the roll is settled. */
  readonly heard = new Map<string, Heard>()
  /** Peers that were asked since the last round. */
  readonly asked = new Set<string>()
  /** The votes on disk. */
  persisted: PersistedVotes | undefined
  pendingWrite: PendingWrite | undefined
  writes = 0
  /** The last reported problem, to avoid repeating it. */
  lastReported = ''

  constructor({ electors }: Quorum) {
    this.roll = electors
  }
}

/** Tracks the number of visible roots, to detect a partition. */
class View {
  /** Roots in the last stable view, minus those that left voluntarily. */
  stable = 0
  /** The roots that were declared dead, and were not seen to exit. See `leases/missing-roots.ts`. */
  readonly missing = new Set<string>()
  /** When each other root has come since. */
  readonly newcomers = new Map<string, number>()
  /** When a root was last declared dead. */
  lostAt = -Infinity
  /** The minimum root count in the current and previous time windows. */
  least = 0
  leastBefore = 0
  windowAt = -Infinity
}

export class Election {
  /** The highest term seen. */
  term = 0
  /** The highest term offset seen; see term-offset.ts. */
  offset = 0
  /** What the wall clock at the start was ahead of the core's clock, in milliseconds. */
  wallClockAhead: number | undefined
  /** The highest term offset that this machine had seen at the start. */
  keptOffset = 0
  /** The highest term accepted from peers before `until`. */
  readonly ceiling = { term: 0, until: -Infinity, pressed: false }
  /** The latest vote (Raft's votedFor). */
  voted: { readonly term: number; readonly candidate: string; readonly inc: number } | undefined
  /** The highest leader claim accepted. */
  claim: LeaderClaim | undefined
  /** A promise not to vote for another candidate before `until`. */
  promise: { readonly to: string; readonly term: number; readonly until: number } | undefined
  /** No candidacy before this time, because the arbiter was recently heard from. */
  quietUntil = -Infinity
  /** No votes or acknowledgements before this time. */
  awakeAt = -Infinity
  candidacy: Candidacy | undefined
  leadership: Leadership | undefined
  /** A higher claim from the smaller side of a healed partition. It is not followed before `until`. */
  rival: { readonly claim: LeaderClaim; readonly until: number } | undefined
  /** The root that a leaving arbiter hands over to. */
  successor: Successor | undefined
  /** How often this root has handed over to one that is easier to reach, and when it last did. */
  gaveWay = { count: 0, at: -Infinity }
  readonly view = new View()
  /** Roots already reported for having another electorate. */
  readonly foreignPeers = new Set<string>()
}
