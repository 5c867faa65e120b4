import { hashOf } from '../registry/digest.ts'
import { compareStrings } from '../registry/version.ts'

/** Declared electors. @limit Option */
export const MAX_ELECTORS = 15

/** A declared electorate: the names of its electors, or only how many there are. */
export interface Quorum {
  /** Sorted; undefined when the first `size` roots that meet are the electors. */
  readonly electors: readonly string[] | undefined
  readonly size: number
  /** The electorate id, sent with leader claims and votes. It must be the same on all roots. */
  readonly name: string
}

export function declareQuorum(declared: readonly string[] | number): Quorum {
  if (typeof declared === 'number') return { electors: undefined, size: declared, name: `size:${declared}` }
  const electors = declared.toSorted(compareStrings)
  return { electors, size: electors.length, name: `names:${hashOfRoll(electors)}` }
}

/** An elector's persistent state. It is flushed to disk before any message that depends on it is sent. */
export interface PersistedVotes {
  /** Names of all electors, sorted. */
  readonly roll: readonly string[]
  /** All electors have agreed on the roll, and this one knows an upper bound on the terms that it voted in. */
  readonly settled: boolean
  /** New votes are allowed only in higher terms. */
  readonly term: number
  /** The highest term offset seen. A stored vote may lack it. */
  readonly offset?: number | undefined
  /** The candidate that got the vote in that term. */
  readonly candidate: { readonly peerId: string; readonly inc: number } | null
}

/** A short hash of a list of names. */
export function hashOfRoll(roll: readonly string[]): string {
  const text = JSON.stringify(roll)
  return [hashOf(`1${text}`), hashOf(`2${text}`)].map((part) => (part >>> 0).toString(16).padStart(8, '0')).join('')
}
