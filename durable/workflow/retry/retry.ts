// The messages that retry a run: from an operator or a caller, and from a retried parent.
import { GreenroomError } from '../../../node/errors/errors.ts'
import { withoutHiddenValues } from '../../../node/errors/hidden-values.ts'
import { decode } from '../../../rpc/codec/codec.ts'
import type { RunRetryOptions } from '../../kind/retry-options.ts'
import { showId, startId, topmostOf } from '../../kind/run-names.ts'
import type { Origin, Parent } from '../../kind/run-requests.ts'
import { type EndedStatus, hasEnded } from '../../kind/run-state.ts'
import { encodeValue, readArguments } from '../format/journal.ts'
import { place, placementOf } from '../format/placement.ts'
import type { ChildRetry, RetryAnswer, RetryRequest } from '../format/retry-types.ts'
import { waitsOf } from '../format/run.ts'
import { retryStuck } from '../row/requests.ts'
import type { RunRow } from '../row/run-row.ts'
import { begin } from '../row/starts.ts'
import { checkChildren } from './check-children.ts'
import { applyPlan, planChild, planRetry, recordRetry } from './plan.ts'
import { describeChildRefusal, type RetryRefusal } from './refusal.ts'

const MAX_REFUSAL_LENGTH = 6_000

export async function retry(row: RunRow, request: RetryRequest): Promise<RetryAnswer> {
  if (row.run.retryId === request.id) return true
  const answer = hasEnded(row.run) ? await retryEnded(row, request) : retryOpen(row, request)
  if (typeof answer === 'string') return textOf(answer)
  if (answer !== false && request.dryRun !== true) row.run.retryId = request.id
  return answer
}

/** Resumes the child of a retried parent if possible, and otherwise starts it anew. */
export async function retryChild(
  row: RunRow,
  args: readonly unknown[],
  origin: Origin & { readonly parent: Parent },
  { undone, ...options }: ChildRetry,
): Promise<void> {
  const { run } = row
  const { parent } = origin
  const isOwn = run.parent?.id === parent.id
  // If the row has this message's generation already, a cancel has overtaken the message.
  const isCancelled = isOwn && run.parent?.generation === parent.generation
  if (isOwn && hasEnded(run)) {
    if (isCancelled) return report(row, parent, 'cancelled', run.outcome)
    const mayGoOn = run.begunAt !== undefined && undone === (run.undone ?? 0)
    // A parent that was killed has missed the child's result.
    if (mayGoOn && run.status === 'done' && options.from === undefined) return report(row, parent, 'done', run.outcome)
    if (mayGoOn) return await resumeChild(row, args, parent, options)
    row.delete()
  } else if (isOwn && !isCancelled) delete run.cancel
  begin(row, args, origin)
  if (undone > 0) row.run.undone = undone
}

function retryOpen(row: RunRow, { from, isFromStart, dryRun }: RetryRequest): RetryAnswer {
  const { run } = row
  if (run.status === 'new') return 'it was never started, or has been deleted'
  if (from !== undefined || isFromStart === true) return 'it has not ended: cancel or kill it first'
  if (run.status !== 'stuck' && (run.status !== 'waiting' || run.wait.type !== 'step')) return false
  if (dryRun === true) return true
  recordRetry(row, {})
  if (run.status === 'stuck') {
    run.confirmedProgress = run.progress
    retryStuck(row)
  } else for (const wait of waitsOf(run)) wait.until = row.now
  return true
}

async function retryEnded(row: RunRow, request: RetryRequest): Promise<RetryAnswer> {
  const { from, isFromStart } = request
  const { status, parent, successor, user, trace } = row.run
  if (status === 'done' && from === undefined && isFromStart !== true) return false
  if (parent !== undefined) {
    const { workflow, key } = topmostOf(row.self.key)
    return `its parent has been told of its end: retry the topmost run, ${workflow} ${JSON.stringify(key)}`
  }
  if (successor !== undefined) return 'a newer run is taking its place'
  const args = await readArguments(row.host.loadTimer, row.path, row.run)
  if (args === undefined)
    return 'it has ended before its arguments were stored: start it again, from SQL or with { replace: true }'
  if (isFromStart === true) {
    row.delete()
    begin(row, args, { user, trace })
    recordRetry(row, request)
    return true
  }
  const plan = await planRetry(row, request)
  if (plan.type !== 'plan') return plan.reason
  const ofChildren = await checkChildren(row, plan, request)
  if ('reason' in ofChildren) return ofChildren.reason
  const warnings = [...plan.warnings, ...ofChildren]
  if (request.dryRun !== true) await applyPlan(row, plan, request)
  return warnings.length === 0 || { warning: textOf(warnings.join('. It also ')) }
}

/** Lets a child go on or begin again, or tells its parent why it cannot. */
async function resumeChild(
  row: RunRow,
  args: readonly unknown[],
  parent: Parent,
  options: RunRetryOptions,
): Promise<void> {
  const { run, kind } = row
  run.parent = parent
  const plan = await planChild(row, args, options)
  if (plan.type !== 'plan') return reportRefusal(row, parent, plan)
  if (run.round === undefined && row.definition.limits !== undefined) place(run, kind, placementOf(kind, args))
  await applyPlan(row, plan, options)
}

function reportRefusal(row: RunRow, parent: Parent, refusal: RetryRefusal): void {
  const { run } = row
  const name = showId(startId(parent.nursery, parent.child))
  const cause = hasEnded(run) ? (decode(run.outcome) as { error?: unknown }).error : undefined
  const message = textOf(describeChildRefusal(name, refusal))
  report(
    row,
    parent,
    'failed',
    encodeValue({ error: new GreenroomError('RETRY_REFUSED', message, { cause }) }, 'an error'),
  )
}

function report(row: RunRow, parent: Parent, status: EndedStatus, outcome: Uint8Array): void {
  row.send(parent.workflow, parent.key, '$childEnded', parent, status, outcome, row.run.workflows, row.now)
}

function textOf(message: string): string {
  return withoutHiddenValues(message).slice(0, MAX_REFUSAL_LENGTH).toWellFormed()
}
