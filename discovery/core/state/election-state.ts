import type { Profile } from '../../records/profile.ts'
import type { ActorRecord } from '../../records/record.ts'
import type { Roll, RollVersion } from './roll.ts'
import type { Seeds } from './seat-state.ts'
import type { LeaderClaim, Token } from './token.ts'

/** Who would elect a candidate. */
export interface Electorate {
  /** `committee` is that of the oldest roots; see `oldest-roots.ts`. */
  readonly kind: 'roll' | 'founding' | 'committee'
  readonly roll: Roll
}

/** A candidacy; its electors are fixed when it begins. */
export interface Candidacy extends Electorate {
  /** The newest roll that the candidate knew. */
  readonly known: Roll | undefined
  phase: 'asking' | 'standing'
  readonly term: number
  /** The term offset when the candidacy left its PreVote. */
  offset: number
  round: number
  /** The seats that have answered in this round. */
  readonly granted: Set<string>
  readonly refused: Set<string>
  /** Whether a voter of this round is storing its vote. */
  isWriting: boolean
  isVouchedFor: boolean
  /** When the round began: a won lease counts from here. */
  sentAt: number
  /** The longest profile among the roll's and the voters' so far. */
  longest: Profile
}

/** A vote or a reply to a heartbeat. */
export interface Acknowledgement {
  /** When the request was sent. */
  readonly sentAt: number
  /** The shorter of the member's and the arbiter's profile. The member's promise lasts at least for its lease. */
  readonly profile: Profile
  /** The roll on the member's disk. */
  readonly stored?: RollVersion | undefined
}

/** The state that only the arbiter has (Raft's leader state). */
export interface Leadership {
  readonly token: Token
  /** The term offset of its fencing tokens. */
  readonly offset: number
  readonly since: number
  /** Whether the mesh has had no arbiter before, and whether this root was the last one until now. */
  readonly isFirst: boolean
  readonly isContinued: boolean
  /** The roll whose quorum sustains the lease. */
  roll: Roll
  /** The last roll that a quorum has stored outside a change; at first the one that elected it. */
  settled: Roll
  /** Whether that roll is the committee of the oldest roots, and since when the registry has shown another. */
  isCommittee: boolean
  outdatedSince: number | undefined
  /** The seats that get heartbeats because the roll has room. */
  nominees: readonly string[]
  /** Whether it has tested the electors' disks, before it gives up its own seat. */
  hasTestedDisks: boolean
  /** When it first saw another machine. */
  metAt: number | undefined
  heartbeat: number
  readonly sentAt: Map<number, number>
  /** The roots that have got the last heartbeat. */
  readonly asked: Set<string>
  /** By seat: its last acknowledgement. */
  readonly acked: Map<string, Acknowledgement>
  leaseUntil: number
  /** The shortest profile among the electors. It sets the heartbeat interval, and the longest lease of a claim. */
  shortest: Profile
  /** No earlier arbiter has granted a longer lease than this profile's. */
  readonly longest: Profile
}

/** Tracks the roots that have gone missing. See `leases/missing-roots.ts`. */
class View {
  /** The roots that were declared dead, and were not seen to exit. */
  readonly missing = new Set<string>()
  /** When each other root has come since. */
  readonly newcomers = new Map<string, number>()
  /** When a root was last declared dead. */
  lostAt = -Infinity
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
  /** By receiver: a promise not to vote for another candidate before `until`. */
  readonly promises = new Map<string, { readonly inc: number; readonly term: number; readonly until: number }>()
  /** No candidacy before this time, because the arbiter was recently heard from. */
  quietUntil = -Infinity
  /** The arbiter that last sent a heartbeat, and until when it may count on this root. */
  beaten: { readonly by: string; readonly until: number } | undefined
  candidacy: Candidacy | undefined
  leadership: Leadership | undefined
  /** The newest roll that this root knows. */
  roll: Roll | undefined
  /** By seat: the visible roots of its machine, oldest first. */
  readonly machines = new Map<string, readonly ActorRecord[]>()
  /** By seat: when its connection was closed. See `election/closed-seats.ts`. */
  readonly closedAt = new Map<string, number>()
  /** Undefined without the option `join`. */
  seeds: Seeds | undefined
  /** Whether this machine has joined by an invitation, and whether it had met another before this root started. */
  isInvited = false
  hasMet = false
  /** The seats that this root has asked to found with it. */
  founders: readonly string[] = []
  /** Since when no arbiter has been known. */
  vacantSince: number | undefined
  /** Whether an operator has asked for a reset. */
  isResetDue = false
  /** Since when this root has been on its way out. */
  retiringSince: number | undefined
  /** The calls of `runOnArbiter` whose work has not ended. */
  works = 0
  /** The visible roots of the last release, and whether the oldest roots elect for their sake. */
  readonly olderRoots = new Set<string>()
  hasCommittee = false
  /** No votes in that committee before this time. */
  awakeAt = -Infinity
  readonly view = new View()
  /** Roots already reported for having another electorate. */
  readonly foreignPeers = new Set<string>()
  /** The last reported problem, to avoid repeating it. */
  lastReported = ''
}
