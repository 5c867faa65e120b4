// Finds the failures that a retry can take back: those on which no stored work depends.
import { Cancelled } from '../../../node/errors/errors.ts'
import { baseNameOf, nurseryIdOf } from '../../kind/run-names.ts'
import type { OperationEntry } from '../format/journal.ts'
import type { Draft, RunView } from './draft.ts'
import { Trace } from './trace.ts'

/**
 * Whether an entry is work that the code has asked for. Joins, cancels and cancelled operations only record how a
 * failure or a cancel has spread.
 */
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
export async function takeBackFailures(row: RunView, draft: Draft, trace: Trace): Promise<OperationEntry[]> {
  const failures = new Set(lastFailures(draft, trace))
  const earlier = await earlierFailures(row, draft, trace, failures)
  for (const entry of earlier) draft.markRetried(entry)
  const failedAt = failures.values().reduce((first, { id }) => Math.min(first, trace.answeredAt(id)), Infinity)
  const groups = new Set(Array.from(failures).flatMap(({ group }) => group?.[0] ?? []))
  const isKeptBeside = (entry: OperationEntry): boolean =>
    !failures.has(entry) && groups.has(entry.group?.[0] ?? entry.id)
  const hasBranches = earlier.length > 0 || groups.size > 1 || draft.operations.some(isKeptBeside)
  for (const entry of draft.operations) {
    // Work that the replay has not reached was removed from the code, and stays in the journal.
    const isLater = trace.calls.has(entry.id) ? trace.askedAt(entry.id) > failedAt : !isWork(entry)
    if (!failures.has(entry) && !isLater) continue
    // The step's branch must go on at the same point of each replay, or steps of one name would swap their results.
    if (!isLater && hasBranches && entry.type === 'step') draft.markRetried(entry)
    else draft.remove(entry.id)
  }
  return [...failures]
}

/**
 * Replays the run while some failed steps do not throw. `work` is what the code then no longer reaches. `shiftedStep` is
 * a name whose steps are then called in other waves, so that a stored result could go to another branch.
 */
export async function findDependents(
  row: RunView,
  draft: Draft,
  before: Trace,
  failures: readonly OperationEntry[],
): Promise<{ work: OperationEntry[]; shiftedStep: string | undefined }> {
  const { calls } = await Trace.of(row, await draft.read(failures), [])
  const work = draft.operations.filter((entry) => isWork(entry) && before.calls.has(entry.id) && !calls.has(entry.id))
  const steps = before.calls.values().filter(({ operation }) => operation.type === 'step')
  for (const [name, namesakes] of Map.groupBy(steps, ({ operation }) => baseNameOf(operation.id))) {
    const moved = namesakes.find(({ operation, follows }) => calls.get(operation.id)?.follows !== follows)
    if (moved === undefined) continue
    const since = namesakes.slice(namesakes.findIndex(({ follows }) => follows === moved.follows))
    const usesResult = since.some(({ operation: { id } }) => calls.has(id) && draft.get(id) !== undefined)
    if (since.length > 1 && usesResult) return { work, shiftedStep: name }
  }
  return { work, shiftedStep: undefined }
}

/** The steps that have failed beside others, in the order of their errors. */
export function failuresInGroups(draft: Draft, trace: Trace): OperationEntry[] {
  return failuresOf(draft)
    .filter(({ id, group }) => group !== undefined && trace.answeredAt(id) < Infinity)
    .toSorted((a, b) => trace.answeredAt(a.id) - trace.answeredAt(b.id))
}

/** The failed steps after which only other branches have done work. It bisects, because each try is a replay. */
async function earlierFailures(
  row: RunView,
  draft: Draft,
  trace: Trace,
  last: ReadonlySet<OperationEntry>,
): Promise<OperationEntry[]> {
  const candidates = failuresInGroups(draft, trace).filter((entry) => !last.has(entry) && !isInRace(entry))
  let [low, high] = [0, candidates.length]
  for (let middle = 0; low < high; middle = Math.floor((low + high) / 2)) {
    const { work, shiftedStep } = await findDependents(row, draft, trace, candidates.slice(middle))
    if (work.length === 0 && shiftedStep === undefined) high = middle
    // The last failure may be in the clean-up of a failure that stays. No step may run again beside that clean-up.
    else if (last.size > 0) return []
    else low = middle + 1
  }
  return candidates.slice(low)
}

/** The failures that the code has got after it asked for its last work. */
function lastFailures(draft: Draft, trace: Trace): OperationEntry[] {
  const work = draft.operations.filter((entry) => isWork(entry) && trace.calls.has(entry.id))
  const lastWorkAt = work.reduce((last, { id }) => Math.max(last, trace.askedAt(id)), 0)
  const last = failuresOf(draft).filter(({ id }) => trace.answeredAt(id) > lastWorkAt)
  // A timeout after which the code goes on is an answer, and must not be waited for again. Nor must a race's loser run again.
  const isAnswer = last.some((entry) => isTimeout(entry) || isInRace(entry)) && trace.failure === undefined
  return isAnswer ? last.filter(({ id }) => !trace.calls.has(id)) : last
}

function isTimeout(entry: OperationEntry): boolean {
  return entry.cause === 'timeout' || (entry.type === 'receive' && isWork(entry))
}

function isInRace({ group }: OperationEntry): boolean {
  return group?.[3] === true
}
