import { showId } from '../../kind/run-names.ts'
import type { OperationEntry } from '../format/journal.ts'

const LISTED_NAMES = 20

/** It names no operation, because only the operator knows what a step has undone. */
export const GO_BACK =
  'give --from the first operation whose work is undone or wrong, or use --from-start. Both repeat finished steps with new idempotency keys'

/** A run cannot be retried. The message is the rest of a sentence that ends with "because". */
export class RetryRefusal extends Error {}

/** A run has done work after its failure, which may have undone earlier work. */
export class CleanedUp extends RetryRefusal {
  /** The operations that `ignoreCleanUp` forgets. It is empty if that option does not apply. */
  readonly ignorable: readonly OperationEntry[]

  constructor(message: string, ignorable: readonly OperationEntry[] = []) {
    super(message)
    this.ignorable = ignorable
  }

  /** The refusal that `ignoreCleanUp` overrides. Steps outside a shield may be the rest of a loop, so it is not advised for those. */
  static with(work: readonly OperationEntry[]): CleanedUp {
    const cure = work.every(({ isShielded }) => isShielded === true)
      ? 'If all of that has undone nothing and is safe to run a second time with new idempotency keys, add --ignore-clean-up. Otherwise'
      : 'To do work again,'
    return new CleanedUp(
      `it has run ${listOperations(work)} after its failure, so going on could build on work that was undone. ${cure} ${GO_BACK}`,
      work,
    )
  }
}

export function describeChildRefusal(name: string, refusal: RetryRefusal): string {
  const forAll =
    refusal instanceof CleanedUp
      ? '. With --restart-children, all such children begin again with new idempotency keys'
      : ''
  return `the child '${name}' cannot go on: ${refusal.message}. For one child, --from takes NURSERY/CHILD or NURSERY/CHILD/OPERATION${forAll}`
}

export function listOperations(entries: readonly OperationEntry[]): string {
  return listNames(entries.map(({ id }) => showId(id)))
}

export function listNames(names: readonly string[]): string {
  const quoted = Array.from(new Set(names), (name) => `'${name}'`)
  // A clean-up comes last, so the end of a long list stays.
  const omitted = quoted.length - LISTED_NAMES
  if (omitted > 0) quoted.splice(LISTED_NAMES / 2, omitted, `${omitted} more`)
  return quoted.join(', ')
}
