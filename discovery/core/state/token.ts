import { compareStrings } from '../registry/version.ts'

/** An arbiter's fencing token: totally ordered and unique. */
export interface Token {
  readonly term: number
  readonly inc: number
  readonly peerId: string
}

/** Announces that a token's holder is the arbiter (`held`) or has resigned. */
export interface LeaderClaim {
  readonly token: Token
  readonly held: boolean
  /** The electorate id; absent without declared electors. */
  readonly electorate?: string | undefined
}

/** Orders tokens by term, then by seniority of the arbiter (younger is higher), then by peer id. */
export function compareTokens(a: Token, b: Token): number {
  return a.term - b.term || a.inc - b.inc || compareStrings(a.peerId, b.peerId)
}

/** Orders leader claims by token. For equal tokens a resignation wins. */
export function compareLeaderClaims(a: LeaderClaim, b: LeaderClaim): number {
  return compareTokens(a.token, b.token) || Number(b.held) - Number(a.held)
}

export function majority(size: number): number {
  return Math.floor(size / 2) + 1
}

/** A claim's fencing token: the granting arbiter's token and the grant's sequence number. */
export interface Fence extends Token {
  readonly serial: number
  /** That arbiter's term offset. */
  readonly offset: number
}

/** Orders fences: by the arbiters' offsets and tokens, then by serial. No two grants have the same. */
export function compareFences(a: Fence, b: Fence): number {
  return publicTerm(a) - publicTerm(b) || compareTokens(a, b) || a.serial - b.serial
}

export function isSameFence(a: Fence, b: Fence | undefined): boolean {
  return b !== undefined && compareFences(a, b) === 0
}

/** The term of a fence as users see it, which also rises when the mesh restarts. */
export function publicTerm({ term, offset }: Fence): number {
  return term + offset
}
