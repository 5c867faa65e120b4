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

/** A short hash of a list of names. */
export function hashOfRoll(roll: readonly string[]): string {
  const text = JSON.stringify(roll)
  return [hashOf(`1${text}`), hashOf(`2${text}`)].map((part) => (part >>> 0).toString(16).padStart(8, '0')).join('')
}
