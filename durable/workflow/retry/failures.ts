// Finds the failures that a retry can take back: those that the code has got after it asked for its last work.
// No finished operation can depend on them.
import { Cancelled } from '../../../node/errors/errors.ts'
import { nurseryIdOf } from '../../kind/run-names.ts'
import type { OperationEntry } from '../journal.ts'
import type { Draft } from './draft.ts'
import type { Trace } from './trace.ts'

/** Whether the code has done something with an operation. The others only record how a failure or a cancel has spread. */
export function isWork({ type, error }: OperationEntry): boolean {
  return type !== 'join' && type !== 'cancel' && !(error instanceof Cancelled)
}

/** The operations that have failed or were cancelled, and the ends of nurseries in which anything has. */
export function failuresOf(draft: Draft): OperationEntry[] {
  const { children } = draft
  return draft.operations.filter((entry) => {
    if (entry.type !== 'join') return 'error' in entry && entry.isRetried !== true
    if (entry.cancel !== undefined || (entry.cause ?? 'winner') !== 'winner') return true
    return children.get(nurseryIdOf(entry.id))?.some((child) => 'error' in child) === true
  })
}

/** Removes the last failures and what only follows from them. Returns those failures. */
export function takeBackFailures(draft: Draft, trace: Trace): OperationEntry[] {
  const failures = new Set(lastFailures(draft, trace))
  const failedAt = failures.values().reduce((first, { id }) => Math.min(first, trace.answeredAt(id)), Infinity)
  const hasBranches = failures.values().some(({ group }) => group !== undefined)
  for (const entry of draft.operations) {
    // Work that the code does not reach has been removed from it.
    const isLater = trace.calls.has(entry.id) ? trace.askedAt(entry.id) > failedAt : !isWork(entry)
    if (!failures.has(entry) && !isLater) continue
    // Its branch must go on at the same point of each replay, or steps of one name would swap their results.
    if (!isLater && hasBranches && entry.type === 'step') draft.markRetried(entry)
    else draft.remove(entry.id)
  }
  return [...failures]
}

function lastFailures(draft: Draft, trace: Trace): OperationEntry[] {
  const work = draft.operations.filter((entry) => isWork(entry) && trace.calls.has(entry.id))
  const lastWorkAt = work.reduce((last, { id }) => Math.max(last, trace.askedAt(id)), 0)
  const last = failuresOf(draft).filter(({ id }) => trace.answeredAt(id) > lastWorkAt)
  // A timeout after which the code goes on is an answer, and must not be waited for again.
  const isAnswer = last.some((entry) => isTimeout(entry)) && trace.failure === undefined
  return isAnswer ? last.filter(({ id }) => !trace.calls.has(id)) : last
}

function isTimeout(entry: OperationEntry): boolean {
  return entry.cause === 'timeout' || (entry.type === 'receive' && isWork(entry))
}
