import type { Roll, RollVersion } from './roll.ts'
import type { LeaderClaim, Token } from './token.ts'

/** A request for a vote. One with neither `roll` nor `founders` is for the committee of the oldest roots. */
interface VoteRequest {
  readonly term: number
  readonly inc: number
  /** Identifies the declared electorate; others are refused. Absent without one. */
  readonly electorate?: string | undefined
  /** The latest leader claim that the candidate knows, usually a resignation. */
  readonly claim: LeaderClaim | null
  /** The newest roll that the candidate knows. */
  readonly roll?: Roll | undefined
  /** In a founding: the seats that must all agree. */
  readonly founders?: readonly string[] | undefined
  /** Counts the requests of one candidacy from 0. They are repeated while a voter's disk is slow. */
  readonly round?: number | undefined
}

/** Raft's PreVote: asks whether a vote would be granted, without changing the voter's state. */
export interface PreVote extends VoteRequest {
  readonly type: 'prevote'
}

/** Raft's RequestVote. */
export interface Vote extends VoteRequest {
  readonly type: 'vote'
}

/** A roll as one root tells another of it. */
export interface RollNews {
  readonly roll?: Roll | undefined
  /** Its seats that have closed their connections, and how many milliseconds ago. */
  readonly closed?: readonly { readonly id: string; readonly ago: number }[] | undefined
}

/** The answer to `prevote` and `vote`: `term` is the one asked for, `seen` the highest that the voter knows. */
export interface Ballot extends RollNews {
  readonly type: 'prevoted' | 'voted'
  readonly term: number
  readonly granted: boolean
  readonly seen: number
  readonly electorate?: string | undefined
  readonly claim: LeaderClaim | null
  readonly round?: number | undefined
  /** The seat that the voter has. */
  readonly seat?: string | undefined
  /** The vote is not granted yet, because it is being stored. */
  readonly isWriting?: boolean | undefined
  /** In a founding: the voter's seeds name the candidate, and lead only to its founders. */
  readonly vouches?: boolean | undefined
}

/** The arbiter's heartbeat to its electors, and to the machines that may become ones. */
export interface Heartbeat {
  readonly type: 'beat'
  readonly token: Token
  readonly beat: number
  readonly electorate?: string | undefined
  /** Absent once the receiver has stored it. */
  readonly roll?: Roll | undefined
}

/** Acknowledges a heartbeat, and promises not to vote for another candidate for one lease. */
export interface HeartbeatAck {
  readonly type: 'beaten'
  readonly token: Token
  readonly beat: number
  /** The seat that the sender has, the roll on its disk, and the last term in which it has voted. */
  readonly seat?: string | undefined
  readonly stored?: RollVersion | undefined
  readonly voted?: number | undefined
}

/** Releases the receiver from its promise for this term. */
export interface Release {
  readonly type: 'release'
  readonly term: number
}

/** Raft's TimeoutNow: an arbiter that has resigned asks the receiver to stand at once. */
export interface Handover {
  readonly type: 'handover'
  readonly token: Token
  readonly electorate?: string | undefined
}

/** A declared elector of the last release asks for the others' terms, and gets its answer. See `oldest-roots.ts`. */
export interface RollCall {
  readonly type: 'rollcall' | 'roll'
  readonly electorate?: string | undefined
  /** The asker's incarnation. */
  readonly inc: number
  readonly roll: readonly string[] | null
  readonly settled: boolean
  readonly term: number
}

export type ElectionMessage = PreVote | Vote | Ballot | Heartbeat | HeartbeatAck | Release | Handover | RollCall

export function encodeElection(message: ElectionMessage): unknown {
  if ('claim' in message) return { ...message, claim: encodeLeaderClaim(message.claim) }
  return 'token' in message ? { ...message, token: encodeToken(message.token) } : { ...message }
}

/** Encodes a leader claim as a list, omitting an absent electorate. */
export function encodeLeaderClaim(claim: LeaderClaim | null): unknown {
  if (claim === null) return null
  const { token, held, electorate } = claim
  return [...encodeToken(token), held, ...(electorate === undefined ? [] : [electorate])]
}

export function encodeToken({ term, inc, peerId }: Token): unknown[] {
  return [term, inc, peerId]
}
