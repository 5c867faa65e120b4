import { compareTokens } from './token.ts'
import type { Token } from './token.ts'

/** A claim's fencing token: the granting arbiter's token and the grant's sequence number. */
export interface Fence extends Token {
  readonly serial: number
}

/** Orders fences: by the arbiters' tokens, then by serial. No two grants have the same. */
export function compareFences(a: Fence, b: Fence): number {
  return compareTokens(a, b) || a.serial - b.serial
}
