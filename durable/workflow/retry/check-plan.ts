// Refuses a retry that would be unsafe, or could only fail again.
import { Cancelled, describeError } from '../../../node/errors/errors.ts'
import { isError } from '../../../node/errors/is-error.ts'
import { baseNameOf, joinId, nurseryIdOf, showId, startId, treePrefix } from '../../kind/run-names.ts'
import { hasEnded } from '../../kind/run-state.ts'
import type { Definition } from '../../kind/workflow-definition.ts'
import { pathOf } from '../../store/format.ts'
import { isRemoved } from '../changes.ts'
import type { OperationEntry } from '../journal.ts'
import type { RunRow } from '../run-row.ts'
import type { Draft } from './draft.ts'
import { failuresOf, isWork } from './failures.ts'
import { CleanedUp, RetryRefusal } from './refusal.ts'
import type { Trace } from './trace.ts'

const MAX_CAUSES = 10

/** A killed run has ended before its children, and needs its journal until the kill has reached them. @throws RetryRefusal */
export async function checkKillIsOver({ run, kind, self, host }: RunRow, draft: Draft): Promise<void> {
  if (run.nurseries.length === 0) return
  const unreported = draft.operations.filter(({ id, workflow }) => workflow !== undefined && !draft.hasReport(id))
  const check = async ({ id, workflow }: OperationEntry): Promise<void> => {
    const child = await host.calls.load(pathOf(workflow!, treePrefix(kind.name, self.key) + id))
    if (!hasEnded(child))
      throw new RetryRefusal(
        `it was killed, and its child '${showId(id)}' has not ended yet or was deleted: try again, or use --from-start, which repeats all steps with new idempotency keys`,
      )
  }
  await Promise.all(unreported.map(check))
}

/** Checks that the code still asks for all that the run has done. @throws RetryRefusal */
export function checkReached(draft: Draft, trace: Trace, definition: Definition): void {
  const missed = draft.operations.filter(
    (entry) => isWork(entry) && !trace.calls.has(entry.id) && !isRemoved(definition, entry.id),
  )
  const last = draft.operations.findLast((entry) => isWork(entry))
  if (missed.length === 0) return
  if (missed.at(-1) === last && missed.every(({ isShielded }) => isShielded === true)) throw new CleanedUp(missed)
  const first = showId(missed[0]!.id)
  throw new RetryRefusal(
    `its code no longer reaches '${first}'. If that was a clean-up which has undone nothing, use --from '${first}', and else give --from the first operation to do again, which repeats finished steps with new idempotency keys. If the code has changed there, declare that in 'changes', as with renamed: { oldName: 'newName' }`,
  )
}

/** Checks that the code has done no work after a cancel that the retry takes back. @param scopes the cancelled ones @throws CleanedUp */
export function checkCancels(draft: Draft, trace: Trace, scopes: readonly string[]): void {
  for (const entry of failuresOf(draft)) {
    const operation = trace.calls.get(entry.id)?.operation
    const wasCancelled = entry.error instanceof Cancelled || entry.cancel !== undefined
    const isTakenBack = wasCancelled && operation?.scopes.some((scope) => scopes.includes(scope)) === true
    // The fixed block no longer throws, so its nursery would pass for complete without the children that it had cancelled.
    const isFixedBlock = entry.cause === 'body' && operation?.type === 'join' && !operation.hasFailed
    if (!isFixedBlock && (!isTakenBack || hasOwnCancel(draft, operation.scopes))) continue
    const work = workAfter(entry, draft, trace)
    if (work.length > 0) throw new CleanedUp(work)
  }
}

/** Checks that the code does new work, or returns. @throws RetryRefusal */
export function checkGoesOn(draft: Draft, trace: Trace): void {
  const { failure, problem } = trace
  if (trace.shiftedStep !== undefined)
    throw new RetryRefusal(
      `its steps '${trace.shiftedStep}' are told apart only by their order, which the fix changes: use --from '${trace.shiftedStep}', which repeats them with new idempotency keys, and in future give each its own name`,
    )
  if (problem !== undefined) throw new RetryRefusal(problem)
  if (failure === undefined) return
  const failures = failuresOf(draft)
  const errors = new Set(errorsIn(failure.error))
  const thrown = failures.find(({ id }) => trace.calls.get(id)?.errors.some((error) => errors.has(error)))
  const failed = thrown ?? failures.at(-1)
  const work = failed === undefined ? [] : workAfter(failed, draft, trace)
  if (work.length > 0 && isCleanUp(failed!, work, thrown !== undefined)) throw new CleanedUp(work)
  const caught = failures[0] && culpritOf(failures[0], draft)
  const target = caught === undefined ? 'a bad result' : `a bad result or to the failed '${showId(caught)}'`
  throw new RetryRefusal(
    `its code still throws (${describeError(failure.error)}): deploy the fix first, or go back to ${target} with --from, which repeats finished steps with new idempotency keys`,
  )
}

/** Work after a failure is a clean-up if it is shielded, or if the code then throws that failure and is no loop. */
function isCleanUp(failed: OperationEntry, work: readonly OperationEntry[], isThrown: boolean): boolean {
  if (!isThrown) return work.every(({ isShielded }) => isShielded === true)
  const isLoop = work.some(({ id }) => stemOf(id) === stemOf(failed.id))
  return !isLoop || work.some(({ isShielded }) => isShielded === true)
}

/** The same for the steps 'page 1' and 'page 2'. */
function stemOf(id: string): string {
  return baseNameOf(id).replace(/\d+/g, '')
}

/** Whether a nursery that stays closed has cancelled itself. */
function hasOwnCancel(draft: Draft, scopes: readonly string[]): boolean {
  return scopes.some((scope) => draft.get(joinId(scope))?.cause !== undefined)
}

function workAfter({ id }: OperationEntry, draft: Draft, trace: Trace): OperationEntry[] {
  const asked = draft.operations.filter((entry) => isWork(entry) && trace.calls.has(entry.id))
  return asked.filter((entry) => trace.askedAt(entry.id) > trace.answeredAt(id))
}

/** The id that `from` can name for a failure. For a nursery it is the child that has failed or was cancelled first. */
function culpritOf({ type, id }: OperationEntry, draft: Draft): string | undefined {
  if (type === 'step' || type === 'sleep' || type === 'receive' || type === 'nursery') return id
  const child = draft.children.get(nurseryIdOf(id))?.find((entry) => !('value' in entry))
  return child && startId(child.nursery, child.child)
}

/** An error with its causes, and those of an `AggregateError`. */
function errorsIn(error: unknown, depth = 0): unknown[] {
  if (!isError(error) || depth === MAX_CAUSES) return [error]
  const parts: unknown[] = error instanceof AggregateError ? error.errors : []
  return [error, ...parts, ...(error.cause === undefined ? [] : errorsIn(error.cause, depth + 1))]
}
