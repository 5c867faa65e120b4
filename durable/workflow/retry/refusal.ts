// Why a run cannot be retried, and which option overrides that.
//
//   type        meaning                                                  overridden by
//   blocked     The run cannot go on with this code or this request.     nothing
//   unsafe      The run could go on, but with wrong or undone results.   `restartChildren`, for a child
//   cleanedUp   Known work after the failure may have undone results.    the same, or `ignoreCleanUp`
import { showId } from '../../kind/run-names.ts'
import type { OperationEntry } from '../format/journal.ts'

const LISTED_NAMES = 20

/** The usual cure. It names no operation, because only the operator knows what a step has undone. */
export const GO_BACK =
  'give --from the first operation whose work is undone or wrong, or use --from-start. Both repeat finished steps with new idempotency keys'

/** `reason` is the rest of a sentence that ends with "because". `cleanUp` has the operations that `ignoreCleanUp` forgets. */
export type RetryRefusal =
  | { readonly type: 'blocked' | 'unsafe'; readonly reason: string }
  | { readonly type: 'cleanedUp'; readonly reason: string; readonly cleanUp: readonly OperationEntry[] }

/** The result of one check. It is undefined if the check has passed. */
export type Verdict = RetryRefusal | undefined

export function blocked(reason: string): RetryRefusal {
  return { type: 'blocked', reason }
}

export function unsafe(reason: string): RetryRefusal {
  return { type: 'unsafe', reason }
}

/** Advises `ignoreCleanUp` only for shielded work, because other steps may be the rest of a loop. @param cleanUp not empty */
export function cleanedUp(cleanUp: readonly OperationEntry[]): RetryRefusal {
  const cure = areShielded(cleanUp)
    ? 'If all of that has undone nothing and is safe to run a second time with new idempotency keys, add --ignore-clean-up. Otherwise'
    : 'To do work again,'
  const reason = `it has run ${listOperations(cleanUp)} after its failure, so going on could build on work that was undone. ${cure} ${GO_BACK}`
  return { type: 'cleanedUp', reason, cleanUp }
}

export function areShielded(work: readonly OperationEntry[]): boolean {
  return work.every(({ isShielded }) => isShielded === true)
}

/** Returns the first refusal of concurrent checks, without waiting for the others. */
export async function firstRefusal(checks: readonly Promise<Verdict>[]): Promise<Verdict> {
  const allEnded = Promise.all(checks).then((verdicts) => verdicts.find(Boolean))
  return await Promise.race([...checks.map(async (check) => (await check) ?? (await allEnded)), allEnded])
}

export function describeChildRefusal(name: string, refusal: RetryRefusal): string {
  const forAll =
    refusal.type !== 'blocked'
      ? '. With --restart-children, all such children begin again with new idempotency keys'
      : ''
  return `the child '${name}' cannot go on: ${refusal.reason}. For one child, --from takes NURSERY/CHILD or NURSERY/CHILD/OPERATION${forAll}`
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
