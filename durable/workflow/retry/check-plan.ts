// Refuses a retry that would be unsafe, or could only fail again.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Cancelled, describeError } from '../../../node/errors/errors.ts'
import { isError } from '../../../node/errors/is-error.ts'
import { baseNameOf, firstTryOf, joinId, numberOf, operationId, showId, treePrefix } from '../../kind/run-names.ts'
import { hasEnded } from '../../kind/run-state.ts'
import type { Definition } from '../../kind/workflow-definition.ts'
import { pathOf } from '../../store/format.ts'
import { isRemoved } from '../format/changes.ts'
import type { OperationEntry } from '../format/journal.ts'
import { RUN_SCOPE } from '../format/run.ts'
import { never } from '../replay/effects.ts'
import type { Draft, RunView } from './draft.ts'
import { failuresInGroups, failuresOf, findDependents, isWork } from './failures.ts'
import {
  areShielded,
  blocked,
  cleanedUp,
  firstRefusal,
  GO_BACK,
  listOperations,
  type RetryRefusal,
  unsafe,
  type Verdict,
} from './refusal.ts'
import { Trace } from './trace.ts'

const MAX_CAUSES = 10

/** Checks that a kill has reached all children. A killed run ends first, and needs its journal to find them. */
export async function checkKillIsOver({ run, kind, self, host }: RunView, draft: Draft): Promise<Verdict> {
  if (run.nurseries.length === 0) return undefined
  const unreported = draft.operations.filter(({ id, workflow }) => workflow !== undefined && !draft.hasReport(id))
  const check = async ({ id, workflow }: OperationEntry): Promise<Verdict> => {
    const child = await host.calls.load(pathOf(workflow!, treePrefix(kind.name, self.key) + id))
    if (hasEnded(child)) return undefined
    return blocked(
      `it was killed, and its child '${showId(id)}' has not ended yet or was deleted: try again, or use --from-start, which repeats all steps with new idempotency keys`,
    )
  }
  return await firstRefusal(unreported.map(check))
}

/** Checks that the code still asks for all that the run has done. */
export function checkReached(draft: Draft, trace: Trace, definition: Definition): Verdict {
  const work = draft.operations.filter((entry) => isWork(entry))
  const cleanUpAt = work.findLastIndex(({ isShielded }) => isShielded !== true) + 1
  const isReached = ({ id }: OperationEntry, at: number): boolean => {
    const scopes = trace.calls.get(id)?.operation.scopes
    // A step of the clean-up does not count for another one that has its name.
    return scopes !== undefined && (at < cleanUpAt || scopes[0] !== RUN_SCOPE)
  }
  const missed = work.filter((entry, at) => !isReached(entry, at) && !isRemoved(definition, entry.id))
  if (missed.length === 0) return undefined
  const isAtEnd = missed.at(-1) === work.at(-1)
  if (isAtEnd && areShielded(missed)) return cleanedUp(missed)
  const message = `it has run ${listOperations(missed)}, which its code no longer reaches. If the code has changed there, declare that in 'changes', as with renamed: { oldName: 'newName' }. After a clean-up, ${GO_BACK}`
  return isAtEnd ? unsafe(message) : blocked(message)
}

/** Checks that a fix gives no step the number of another, as when a loop no longer skips an item. */
export function checkNumbers(draft: Draft, trace: Trace): Verdict {
  const steps = draft.operations.filter(
    (one) => one.type === 'step' && !one.group && isWork(one) && trace.calls.has(one.id),
  )
  const early = steps.filter(({ id }, at) => at > 0 && trace.answeredAt(id) < trace.askedAt(steps[at - 1]!.id))
  const names = early.map(({ id }) => baseNameOf(id))
  const shifted = trace.shiftedStep ?? names.find((name) => trace.calls.has(operationId(name, 2)))
  return shifted === undefined ? undefined : unsafe(describeShift(shifted))
}

/** Checks that the code has done no work after a cancel that the retry takes back. @param scopes the cancelled ones */
export function checkCancels(draft: Draft, trace: Trace, scopes: readonly string[]): Verdict {
  for (const entry of failuresOf(draft)) {
    const operation = trace.calls.get(entry.id)?.operation
    const wasCancelled = entry.error instanceof Cancelled || entry.cancel !== undefined
    const isTakenBack = wasCancelled && operation?.scopes.some((scope) => scopes.includes(scope)) === true
    // The fixed block no longer throws, so its nursery would pass for complete without the children that it had cancelled.
    const isFixedBlock = entry.cause === 'body' && operation?.type === 'join' && !operation.hasFailed
    if (!isFixedBlock && (!isTakenBack || hasOwnCancel(draft, operation.scopes))) continue
    const work = workAfter(entry, draft, trace)
    if (work.length > 0) return cleanedUp(work)
  }
  return undefined
}

/** Checks that the code does new work, or returns. @param before the replay of the unchanged journal */
export async function checkGoesOn(row: RunView, draft: Draft, before: Trace, trace: Trace): Promise<Verdict> {
  const { failure, problem } = trace
  if (trace.shiftedStep !== undefined) return unsafe(describeShift(trace.shiftedStep))
  if (problem !== undefined) return blocked(problem)
  return failure === undefined ? undefined : await explainFailure(row, draft, before, trace)
}

/** Says why the code still throws after the edits: the fix is missing, or later work has kept a failure in the journal. */
async function explainFailure(row: RunView, draft: Draft, before: Trace, trace: Trace): Promise<RetryRefusal> {
  const stillThrows = `its code still throws (${describeError(trace.failure!.error)})`
  const failures = failuresOf(draft)
  const thrown = failures.find((entry) => isThrown(entry, trace))
  const failed = thrown ?? failures.at(-1)
  const after = failed === undefined ? [] : workAfter(failed, draft, before)
  if (failed === undefined || after.length === 0) return blocked(`${stillThrows}: deploy the fix first, or ${GO_BACK}`)

  const since = failuresInGroups(draft, before).filter(
    ({ id }) => before.answeredAt(id) >= before.answeredAt(failed.id),
  )
  const { work, shiftedStep } =
    failed.group === undefined
      ? { work: after, shiftedStep: undefined }
      : await findDependents(row, draft, before, since)
  const hasRun = `it has run ${listOperations(after)} after a failure`
  if (shiftedStep !== undefined) return unsafe(`${hasRun}, and ${describeShift(shiftedStep)}`)
  // `ignoreCleanUp` must not repeat finished steps that share the failed step's name.
  const hasNamesake = work.some(({ id }) => baseNameOf(id) === baseNameOf(failed.id))
  if (work.length > 0 && (areShielded(work) || (thrown !== undefined && !hasNamesake))) return cleanedUp(work)
  return unsafe(`${hasRun}, and ${stillThrows}. If that is a bug, deploy the fix first. Otherwise ${GO_BACK}`)
}

/** Checks that finished work keeps its `flow.now()`. */
export function checkTimes(draft: Draft, before: Trace, after: Trace): Verdict {
  const changed = timedOperations(draft, before, after).filter(
    ({ id, isRetried }) => isRetried !== true && before.calls.get(id)!.timeRead !== after.calls.get(id)!.timeRead,
  )
  if (changed.length === 0) return undefined
  return unsafe(
    `flow.now() would have another value before ${listOperations(changed)} than when that ran. Read the time inside the step, or ${GO_BACK}`,
  )
}

/** Returns a warning if a retried step keeps the `flow.now()` from before its failure. */
export function staleTimeWarning(draft: Draft, before: Trace, after: Trace): string | undefined {
  const stale = timedOperations(draft, before, after).filter(({ id }) => draft.repeated.has(id))
  if (stale.length === 0) return undefined
  return `retries ${listOperations(stale)} with a flow.now() from before its failure, which finished steps may share. For the time of the retry, read it inside the step`
}

function describeShift(name: string): string {
  return `its steps '${name}' are told apart only by their order, which a retry would change. Give each its own name in future, and now ${GO_BACK}`
}

/** The operations before which both replays have read `flow.now()`. */
function timedOperations(draft: Draft, before: Trace, after: Trace): OperationEntry[] {
  return draft.operations.filter(({ id }) =>
    [before, after].every(({ calls }) => calls.get(id)?.timeRead !== undefined),
  )
}

/** Whether the code has passed an operation's error on, itself or as a cause. A nursery throws several as one. */
function isThrown({ id, type }: OperationEntry, { calls, failure }: Trace): boolean {
  const errors = causesOf(failure!.error).flatMap((error): unknown[] =>
    type === 'join' && error instanceof AggregateError ? [error, ...(error.errors as unknown[])] : [error],
  )
  return calls.get(id)?.errors.some((error) => errors.includes(error)) === true
}

/** Whether a nursery that stays closed has cancelled itself. */
function hasOwnCancel(draft: Draft, scopes: readonly string[]): boolean {
  return scopes.some((scope) => draft.get(joinId(scope))?.cause !== undefined)
}

function workAfter({ id }: OperationEntry, draft: Draft, trace: Trace): OperationEntry[] {
  const asked = draft.operations.filter((entry) => isWork(entry) && trace.calls.has(entry.id))
  return asked.filter((entry) => trace.askedAt(entry.id) > trace.answeredAt(id))
}

/** An error with its causes. */
function causesOf(error: unknown, depth = 0): unknown[] {
  if (!isError(error) || error.cause === undefined || depth === MAX_CAUSES) return [error]
  return [error, ...causesOf(error.cause, depth + 1)]
}

/** The id of a step that only the fixed code calls, after stored ones of its name. @param before the replay of the unchanged journal */
export function findNextInLoop({ run }: RunView, draft: Draft, before: Trace): string | undefined {
  if (run.status !== 'failed' || before.failure !== undefined) return undefined
  const isNew = (id: string): boolean => id === firstTryOf(id) && draft.get(id) === undefined
  const followsStored = (id: string): boolean => draft.get(operationId(baseNameOf(id), numberOf(id) - 1)) !== undefined
  const steps = before.calls.values().filter(({ operation }) => operation.type === 'step')
  return steps.map(({ operation }) => operation.id).find((id) => isNew(id) && followsStored(id))
}

/**
 * Checks that an error ends a loop. Steps of one name are numbered in the order of their calls. So if a fix stops a loop from
 * skipping or repeating an item, stored results go to the wrong items, and the journal does not show that.
 *
 * @param next from {@link findNextInLoop}
 */
export async function checkLoop(row: RunView, draft: Draft, next: string): Promise<Verdict> {
  const name = baseNameOf(next)
  if (!(await goesOnAfterError(row, draft, name, numberOf(next) - 1))) return undefined
  return unsafe(
    `its fixed code calls '${name}' more often, in a loop that goes on after an error. If the bug has made that loop skip or repeat an item, the stored results would go to the wrong items. If it has not, use --from '${showId(next)}', which repeats nothing. Otherwise ${GO_BACK}`,
  )
}

/** The warning for a loop that has passed {@link checkLoop}. */
export function loopWarning(next: string): string {
  return `goes on at '${showId(next)}'. The earlier steps of that name keep their results by their order, so the bug must not have skipped or repeated one`
}

/** Replays the run, and throws from one call of `flow.step`. As with a bug there, a `catch` on its promise sees nothing. */
async function goesOnAfterError(row: RunView, draft: Draft, name: string, number: number): Promise<boolean> {
  const later: string[] = []
  let calls = 0
  const { failure } = await Trace.of(row, await draft.read(), [], (trace) => {
    trace.replaceStep = (called) => {
      if (calls === number) {
        later.push(called)
        return never()
      }
      if (called === name) calls += 1
      if (calls < number) return undefined
      // A library may pass the error on only in the next turn.
      void nextTurn().then(() => trace.runSteps())
      throw new Error('a retry is trying whether this error ends its loop')
    }
  })
  return calls === number && failure === undefined && (later.length === 0 || later.includes(name))
}
