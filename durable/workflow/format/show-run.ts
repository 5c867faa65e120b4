// What callers and queries see of a run's row.
import { isError } from '../../../node/errors/is-error.ts'
import type { FieldValue } from '../../kind/query-types.ts'
import { baseNameOf } from '../../kind/run-names.ts'
import { hasEnded, type RunState } from '../../kind/run-state.ts'
import { withRetryError } from './for-users.ts'
import { decodeWithoutClients } from './old-clients.ts'
import { countChildren, readRun } from './read-run.ts'
import { asRun, isDelayed, isOpen, isRun, newRun, nurseryOf, type Outcome, type Run, type Wait } from './run.ts'
import { groupOfQueued } from './slot-request.ts'

/** The fields by which queries find a row. */
export function fieldsOf(state: unknown): Record<string, FieldValue> {
  const run = isRun(state) ? state : newRun()
  const { status, ticket, user = null } = run
  return {
    status,
    startedAt: status === 'new' ? null : startedAt(ticket),
    user,
    group: groupOf(run),
    ticket: readRun(run).enqueuedAtMicros,
  }
}

/** The queue of a queued run, or the shape of a waiting one. No run is both, so they share an index. */
function groupOf(run: Run): string | null {
  if (run.status === 'queued') return groupOfQueued(run)
  return run.status === 'waiting' && !isDelayed(run) ? `shape ${run.shape} ${baseNameOf(run.wait.id)}` : null
}

const WAITS = {
  sleep: 'sleep',
  receive: 'signal',
  step: 'retry',
  start: 'children',
  next: 'children',
  join: 'children',
} as const

/** What callers see of a row. */
export function showRun(state: unknown): RunState {
  const run = asRun(state)
  const { status, ticket, user, lastStep, cancel } = run
  if (status === 'new') return { status }
  // No end is shown between two runs, so that `result()` and `watch()` always go on to the successor.
  if (hasEnded(run) && run.successor !== undefined)
    return {
      status: 'waiting',
      startedAt: startedAt(ticket),
      ...(user !== undefined && { user }),
      waitingFor: showDelay(run.successor.dueAt),
    }
  return {
    status,
    startedAt: startedAt(ticket),
    ...(user !== undefined && { user }),
    ...(run.shown && { shown: decodeWithoutClients(run.shown) }),
    ...(lastStep !== undefined && { lastStep }),
    ...(status === 'running' && run.longStep && { runningStep: baseNameOf(run.longStep.id) }),
    ...(status === 'waiting' && { waitingFor: withRetryError(showWait(run, run.wait), run.wait.failed) }),
    ...(cancel !== undefined && isOpen(run) && { isCancelling: true }),
    ...(run.successor && { hasSuccessor: true }),
    ...(status === 'stuck' && { problem: run.problem }),
    ...(hasEnded(run) && { endedAt: new Date(run.endedAt), ...showOutcome(run.outcome) }),
  }
}

function showOutcome(encoded: Uint8Array): Pick<RunState, 'result' | 'error' | 'threwValue'> {
  const outcome = decodeWithoutClients(encoded) as Outcome
  if (!('error' in outcome)) return { result: outcome.value }
  return { error: outcome.error, ...(!isError(outcome.error) && { threwValue: true }) }
}

/** The user's line at which a run has failed. It is only for operators. */
export function placeOfFailure(run: Run): string | undefined {
  return run.status === 'failed' ? run.place : undefined
}

function showDelay(until: number): NonNullable<RunState['waitingFor']> {
  return { type: 'delay', name: 'start', until: new Date(until) }
}

function showWait(run: Run, wait: Wait): NonNullable<RunState['waitingFor']> {
  const { type, id, until, failed, names } = wait
  if (isDelayed(run)) return showDelay(until)
  const nursery = nurseryOf(run, wait.nursery)
  const children = nursery && countChildren(nursery)
  return {
    type: WAITS[type],
    name: baseNameOf(id),
    ...(names && { names }),
    ...(children?.isKnown === true && { ended: children.ended, started: children.started }),
    ...(until !== Infinity && { until: new Date(until) }),
    ...(failed && { error: failed.error }),
    ...(failed?.isUnforeseen === true && { isUnforeseen: true }),
  }
}

function startedAt(ticket: number): Date {
  return new Date(Math.floor(ticket / 1_000))
}
