import type { Digest, Fact } from '../registry/fact.ts'
import {
  type ClaimAnswers,
  type ClaimHandover,
  type Claims,
  encodeClaimAnswers,
  encodeClaimHandover,
  encodeClaims,
} from './claim-messages.ts'
import { type ElectionMessage, encodeElection, encodeLeaderClaim, type RollNews } from './election-messages.ts'
import type { RollVersion } from './roll.ts'
import type { LeaderClaim } from './token.ts'

/** Changes; by gossip to all, or directly to one neighbour. */
export interface Facts extends RollNews {
  readonly type: 'facts'
  readonly facts: readonly Fact[]
  readonly claim: LeaderClaim | null
  /** From a root that has not joined: its hops to a root with an open seed. False when it has joined since. */
  readonly joining?: number | false | undefined
  /** From the arbiter to a root that is leaving: it is not on the roll, and will not get there. */
  readonly isDismissed?: boolean | undefined
}

/** Asks the receiver to compare digests and pull any difference. */
export interface Sync {
  readonly type: 'sync'
  /** The roll that the sender has. */
  readonly knows?: RollVersion | undefined
  readonly digest: Digest
  readonly claim: LeaderClaim | null
}

/** A pull request: the sender's bucket sums from a position on. */
export interface Buckets {
  readonly type: 'buckets'
  /** There are `2 ** level` buckets; see `LEVELS`. */
  readonly level: number
  /** 0 to 65,535. */
  readonly position: number
  /** 8 bytes per bucket, starting with the bucket of `position`. */
  readonly sums: Uint8Array
  readonly digest: Digest
  readonly claim: LeaderClaim | null
}

/**
 * The facts in differing buckets. The last message of a page has `more: false`. If `until` has not advanced, the sender
 * is busy. `answer` marks facts that the puller sends back because the other side lacked them.
 */
export interface State {
  readonly type: 'state'
  readonly facts: readonly Fact[]
  readonly claim: LeaderClaim | null
  readonly digest: Digest
  readonly more: boolean
  readonly answer: boolean
  /** The position up to which all differences were sent; 65,536 is the end. */
  readonly until: number
  /** One bit for each bucket, set where they differ; empty when nothing does. */
  readonly differs: Uint8Array
}

/** Every message between the cores of two actors. */
export type Message = MessageBody & {
  /** The sender's term offset, unless that is 0. */
  readonly offset?: number | undefined
}

type MessageBody =
  | Facts
  | Sync
  | Buckets
  | State
  | ElectionMessage
  | ProbeMessage
  | Claims
  | ClaimAnswers
  | ClaimHandover

/** Converts a message to its wire value. The inverse of `parseMessage`. */
export function encodeMessage(message: Message): unknown {
  const { offset } = message
  const body = encodeBody(message)
  return offset === undefined ? body : { ...(body as object), offset }
}

function encodeBody(message: MessageBody): unknown {
  switch (message.type) {
    case 'facts':
      return { ...message, facts: message.facts.map(encodeFact), claim: encodeLeaderClaim(message.claim) }
    case 'sync':
      return { ...message, digest: encodeDigest(message.digest), claim: encodeLeaderClaim(message.claim) }
    case 'buckets':
      return { ...message, digest: encodeDigest(message.digest), claim: encodeLeaderClaim(message.claim) }
    case 'state': {
      const { facts, claim, digest } = message
      return { ...message, facts: facts.map(encodeFact), claim: encodeLeaderClaim(claim), digest: encodeDigest(digest) }
    }
    case 'probeRequest':
    case 'nack':
      return { ...message }
    case 'probe':
    case 'ack':
      return { ...message, digest: encodeDigest(message.digest) }
    case 'books':
      return encodeClaimHandover(message)
    case 'claims':
      return encodeClaims(message)
    case 'granted':
      return encodeClaimAnswers(message)
    default:
      return encodeElection(message)
  }
}

function encodeFact(fact: Fact): unknown {
  if (fact.kind === 'record') return ['record', fact.known.signed.bytes, fact.known.signed.signature]
  if (fact.kind === 'suspect') {
    const { peerId, inc, rev, by, age } = fact.accusation
    return ['suspect', peerId, inc, rev, by, Math.round(age)]
  }
  const { peerId, inc, rev, state, by, age } = fact.end
  return ['end', peerId, inc, rev, state, by, Math.round(age)]
}

function encodeDigest({ count, sums }: Digest): unknown {
  return [count, ...sums]
}

/** SWIM's ping, with the sender's digest. */
export interface Probe {
  readonly type: 'probe'
  readonly seq: number
  readonly digest: Digest
}

/** SWIM's ack, to a `probe` or a `probeRequest`. `seq` is the request's. */
export interface Ack {
  readonly type: 'ack'
  readonly seq: number
  readonly digest: Digest
}

/** SWIM's ping-req: asks the receiver to probe `target`. */
export interface ProbeRequest {
  readonly type: 'probeRequest'
  readonly seq: number
  readonly target: string
}

/** Lifeguard's nack: the target of a `probeRequest` did not answer. */
export interface Nack {
  readonly type: 'nack'
  readonly seq: number
}

type ProbeMessage = Probe | Ack | ProbeRequest | Nack
