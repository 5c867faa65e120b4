import type { LeaderClaim, Standing, Token } from './token.ts'

/** Raft's PreVote: asks whether a vote would be granted, without changing the voter's state. */
export interface PreVote {
  readonly type: 'prevote'
  readonly term: number
  readonly inc: number
  /** Identifies the declared electorate; others are refused. Absent in all messages of an elastic election. */
  readonly electorate?: string | undefined
}

/** Raft's RequestVote. */
export interface Vote {
  readonly type: 'vote'
  readonly term: number
  readonly inc: number
  readonly electorate?: string | undefined
  /** The latest leader claim that the candidate knows, usually a resignation. */
  readonly claim: LeaderClaim | null
}

/** The answer to `prevote` and `vote`: `term` is the one asked for, `seen` the highest that the voter knows. */
export interface Ballot {
  readonly type: 'prevoted' | 'voted'
  readonly term: number
  readonly granted: boolean
  readonly seen: number
  readonly electorate?: string | undefined
  readonly claim: LeaderClaim | null
}

/** The arbiter's heartbeat to its committee. */
export interface Heartbeat {
  readonly type: 'beat'
  readonly token: Token
  readonly beat: number
  readonly electorate?: string | undefined
  readonly standing?: Standing | undefined
}

/** Acknowledges a heartbeat, and promises not to vote for another candidate for one lease. */
export interface HeartbeatAck {
  readonly type: 'beaten'
  readonly token: Token
  readonly beat: number
}

/** Releases the receiver from its promise for this term. */
export interface Release {
  readonly type: 'release'
  readonly term: number
}

/** Raft's TimeoutNow: a leaving arbiter asks the receiver to start an election without a PreVote. */
export interface Handover {
  readonly type: 'handover'
  readonly token: Token
  readonly electorate?: string | undefined
}

/** An elector's roll (its list of electors) and its highest known term. */
export interface RollEntry {
  /** Names of the electors, or null while this one has not agreed on them. */
  readonly roll: readonly string[] | null
  readonly settled: boolean
  readonly term: number
}

/** Sent by an elector that cannot know whether it has voted before, to exchange rolls and terms. */
export interface RollCall extends RollEntry {
  readonly type: 'rollcall'
  readonly electorate?: string | undefined
  /** The sender's incarnation. Answers to earlier incarnations are ignored. */
  readonly inc: number
}

/** The answer to `rollcall`. */
export interface Roll extends RollEntry {
  readonly type: 'roll'
  readonly electorate?: string | undefined
  readonly inc: number
}

export type ElectionMessage = PreVote | Vote | Ballot | Heartbeat | HeartbeatAck | Release | Handover | RollCall | Roll

export function encodeElection(message: ElectionMessage): unknown {
  switch (message.type) {
    case 'vote':
    case 'prevoted':
    case 'voted':
      return { ...message, claim: encodeLeaderClaim(message.claim) }
    case 'beat':
    case 'beaten':
    case 'handover':
      return { ...message, token: encodeToken(message.token) }
    default:
      return { ...message }
  }
}

/** Encodes a leader claim as a list, omitting absent trailing fields. */
export function encodeLeaderClaim(claim: LeaderClaim | null): unknown {
  if (claim === null) return null
  const { token, held, electorate, standing } = claim
  const list = [...encodeToken(token), held]
  if (electorate !== undefined || standing !== undefined) list.push(electorate ?? null)
  if (standing !== undefined) list.push(standing.rev, standing.weight, standing.provisional)
  return list
}

export function encodeToken({ term, inc, peerId }: Token): unknown[] {
  return [term, inc, peerId]
}
