import { show } from '../../records/untrusted-values.ts'
import type { LeaderClaim, Standing, Token } from './token.ts'
import { BadMessage, encodeToken, readFlag, readNumber, readPeerId, readToken } from './wire-fields.ts'
import { MAX_ELECTORS } from './quorum.ts'

/** Raft's PreVote: asks whether a vote would be granted, without changing the voter's state. */
export interface PreVote {
  readonly type: 'prevote'
  readonly term: number
  readonly inc: number
  /** Identifies the declared electorate; others are refused. Absent in all messages of an elastic election. */
  readonly electorate?: string
}

/** Raft's RequestVote. */
export interface Vote {
  readonly type: 'vote'
  readonly term: number
  readonly inc: number
  readonly electorate?: string
  /** The latest leader claim that the candidate knows, usually a resignation. */
  readonly claim: LeaderClaim | null
}

/** The answer to `prevote` and `vote`: `term` is the one asked for, `seen` the highest that the voter knows. */
export interface Ballot {
  readonly type: 'prevoted' | 'voted'
  readonly term: number
  readonly granted: boolean
  readonly seen: number
  readonly electorate?: string
  readonly claim: LeaderClaim | null
}

/** The arbiter's heartbeat to its committee. */
export interface Heartbeat {
  readonly type: 'beat'
  readonly token: Token
  readonly beat: number
  readonly electorate?: string
  readonly standing?: Standing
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
  readonly electorate?: string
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
  readonly electorate?: string
  /** The sender's incarnation. Answers to earlier incarnations are ignored. */
  readonly inc: number
}

/** The answer to `rollcall`. */
export interface Roll extends RollEntry {
  readonly type: 'roll'
  readonly electorate?: string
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

/** Returns undefined if the type is not an election message. @throws BadMessage */
export function parseElection(type: unknown, fields: Record<string, unknown>): ElectionMessage | undefined {
  const term = (): number => readNumber('term', fields['term'])
  const inc = (): number => readNumber('inc', fields['inc'])
  const claim = (): LeaderClaim | null => readLeaderClaim(fields['claim'])
  const token = (): Token => readToken(fields['token'])
  const electorate = readElectorate(fields['electorate'])
  switch (type) {
    case 'prevote':
      return { type, term: term(), inc: inc(), ...electorate }
    case 'vote':
      return { type, term: term(), inc: inc(), ...electorate, claim: claim() }
    case 'prevoted':
    case 'voted': {
      const granted = readFlag('granted', fields['granted'])
      return { type, term: term(), granted, seen: readNumber('seen', fields['seen']), ...electorate, claim: claim() }
    }
    case 'beat': {
      const standing = fields['standing'] as Partial<Standing> | undefined
      const { rev, weight, provisional } = standing ?? {}
      const beat = readNumber('beat', fields['beat'])
      return { type, token: token(), beat, ...electorate, ...readStanding(rev, weight, provisional) }
    }
    case 'beaten':
      return { type, token: token(), beat: readNumber('beat', fields['beat']) }
    case 'release':
      return { type, term: term() }
    case 'handover':
      return { type, token: token(), ...electorate }
    case 'rollcall':
    case 'roll': {
      const roll = readRoll(fields['roll'])
      return { type, inc: inc(), roll, settled: readFlag('settled', fields['settled']), term: term(), ...electorate }
    }
    default:
      return undefined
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

/** @throws BadMessage */
export function readLeaderClaim(value: unknown): LeaderClaim | null {
  if (value === null || value === undefined) return null
  const token = readToken(value)
  const [, , , held, electorate, rev, weight, provisional] = value as unknown[]
  return {
    token,
    held: readFlag('held', held),
    ...readElectorate(electorate),
    ...readStanding(rev, weight, provisional),
  }
}

function readStanding(rev: unknown, weight: unknown, provisional: unknown): { standing?: Standing } {
  if (rev === undefined || rev === null) return {}
  return {
    standing: {
      rev: readNumber('rev', rev),
      weight: readNumber('weight', weight),
      provisional: readFlag('provisional', provisional),
    },
  }
}

function readElectorate(value: unknown): { electorate?: string } {
  return value === undefined || value === null ? {} : { electorate: readPeerId('electorate', value) }
}

const MAX_NAME_CHARACTERS = 256

function readRoll(value: unknown): readonly string[] | null {
  if (value === null) return null
  if (!Array.isArray(value) || value.length > MAX_ELECTORS) throw new BadMessage(`a roll is ${show(value)}`)
  for (const name of value as unknown[]) {
    if (typeof name !== 'string' || name.length === 0 || name.length > MAX_NAME_CHARACTERS) {
      throw new BadMessage(`a roll names ${show(name)}`)
    }
  }
  return value as string[]
}
