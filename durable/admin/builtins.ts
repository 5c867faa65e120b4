// The caller says whether it wants error texts, so that a gateway can tell from the arguments what its guest needs.
import * as option from '../../node/input/option-types.ts'
import type { Need } from '../../rpc/access/needs.ts'
import { askStream, defineBuiltin, isTrue, returns, rightTo, unchecked } from '../../rpc/functions/define-builtin.ts'
import type { Reply } from '../kind/protocol.ts'
import type { Erased, EraseOptions } from '../kind/query-types.ts'
import type { RetryAnswer, RetryFlags } from '../workflow/format/retry-types.ts'
import type { BlockedStep } from '../workflow/self-waits.ts'
import type { WorkflowCounts } from '../workflow/read/stored-workflows.ts'
import { MAX_TREE_ROWS, RUN_ACTS, type RunValue, type TreeRow } from '../workflow/format/tree-rows.ts'
import { WORK_ACTS, type WorkList, type WorkOutcome } from './work.ts'

/**
 * Returns `{ items, total, isComplete }`, with one page of a kind's parked and failing timers and sends. Pages count from
 * 0. An item is `{ key, work, id, function, status, attempts, due, error }`.
 *
 * @needs `see`; with errors also `logs`
 */
export const ENTITY_FAILING = defineBuiltin({
  name: 'entityFailing',
  needs: ([_kind, _page, withErrors]) => ['see', ...errorNeeds(withErrors)],
  args: [
    ['kind', option.string(64)],
    ['page', option.integer(0, Number.MAX_SAFE_INTEGER)],
    ['withErrors', isTrue],
  ],
  result: returns<WorkList>(),
})

/**
 * The same as `entityFailing`, for all timers and sends of one key.
 *
 * @needs `call KIND#$read`, `see`; with errors also `logs`
 */
export const ENTITY_WORK = defineBuiltin({
  name: 'entityWork',
  needs: ([kind, _key, _page, withErrors]) => [rightOfKind(kind, 'read'), 'see', ...errorNeeds(withErrors)],
  args: [
    ['kind', option.string(64)],
    ['key', option.string()],
    ['page', option.integer(0, Number.MAX_SAFE_INTEGER)],
    ['withErrors', isTrue],
  ],
  result: returns<WorkList>(),
})

// Neither right is enough alone. `call KIND#*` is given to a product's users, and `end` destroys no stored data.
/**
 * Retries a failing or parked timer or send, or drops any. Returns `done`, `running`, `gone` or `busy`.
 *
 * @needs `end`, and `call KIND#$retry` or `call KIND#$drop`
 */
export const ENTITY_REPAIR = defineBuiltin({
  name: 'entityRepair',
  needs: ([act, kind]) => ['end', rightOfKind(kind, act)],
  args: [
    ['act', option.oneOf(WORK_ACTS)],
    ['kind', option.string(64)],
    ['key', option.string()],
    ['work', option.string()],
    ['id', option.string()],
    ['as?', unchecked<string>()],
  ],
  result: returns<WorkOutcome>(),
})

/**
 * Erases the keys of `{ prefix }`, `{ key }` or `{ all }`. Streams `[{ entities, timers, results }]` for each step and then
 * `[null]`, or ends with [a refusal](#entities).
 *
 * @needs `end`, and `call KIND#$erase`
 */
export const ENTITY_ERASE = defineBuiltin({
  name: 'entityErase',
  kind: 'stream',
  needs: ([kind]) => ['end', rightOfKind(kind, 'erase')],
  args: [
    ['kind', option.string(64)],
    ['keys', unchecked<EraseOptions>()],
  ],
  result: returns<Reply<Erased | null>>(),
})

/**
 * Returns a run with its operations and descendants, as the rows of a tree. A row is `{ depth, type, name, status, at, ms }`,
 * and may have `id`, `occurrence`, `until`, `attempt`, `error`, `workflow`, `key`, `isCancelling`, `shown` and `traceId`.
 * With `folds`, a child that is done has `isFolded` in place of its operations.
 *
 * @needs `call WORKFLOW#$read`, `see`; with errors also `logs`
 */
export const RUN_TREE = defineBuiltin({
  name: 'runTree',
  needs: ([workflow, _key, withErrors]) => [rightOfKind(workflow, 'read'), 'see', ...errorNeeds(withErrors)],
  args: [
    ['workflow', option.string(64)],
    ['key', option.string()],
    ['withErrors', isTrue],
    ['folds', isTrue],
  ],
  result: returns<TreeRow[]>(),
})

// `$read` has never shown arguments or the results of steps, so it is not enough. Nor is `call WORKFLOW#*`, which users get.
/**
 * Returns `{ id, label, text, isCut }` for each value of the rows of one run that have these ids. Secrets are hidden.
 *
 * @needs `call WORKFLOW#$read`, `call WORKFLOW#$values`, `see`, `logs`
 */
export const RUN_VALUES = defineBuiltin({
  name: 'runValues',
  needs: ([workflow]) => [rightOfKind(workflow, 'read'), rightOfKind(workflow, 'values'), 'see', 'logs'],
  args: [
    ['workflow', option.string(64)],
    ['key', option.string()],
    ['ids', option.list(option.string(), MAX_TREE_ROWS)],
  ],
  result: returns<RunValue[]>(),
})

// The dashboard asks again and again. With `$list`, that would show as the mesh's own calls.
/** Returns `{ failed, stuck }`, the numbers of a workflow's stored runs with those statuses. */
export const RUN_TROUBLES = defineBuiltin({
  name: 'runTroubles',
  needs: 'see',
  args: [['workflow', option.string(64)]],
  result: returns<Record<'failed' | 'stuck', number>>(),
})

/** Returns `{ workflow, counts, isPartial }` for each workflow that has open runs in this actor's store, and no replica. */
export const RUN_UNSERVED = defineBuiltin({
  name: 'runUnserved',
  needs: 'see',
  args: [],
  result: returns<WorkflowCounts[]>(),
})

/**
 * Retries, restarts or kills a run. Returns null, or the reason why it has done nothing.
 *
 * @needs `end`, and `call WORKFLOW#$retry`, `call WORKFLOW#$restart` or `call WORKFLOW#$kill`
 */
export const RUN_REPAIR = defineBuiltin({
  name: 'runRepair',
  needs: ([act, workflow]) => ['end', rightOfKind(workflow, act)],
  args: [
    ['act', option.oneOf(RUN_ACTS)],
    ['workflow', option.string(64)],
    ['key', option.string()],
    ['as?', unchecked<string>()],
  ],
  result: returns<string | null>(),
})

// The last release calls this for a plain retry. This one always calls `runRetryWith`.
/**
 * Retries a run, from an operation unless that is null. A repeat with the same `id` changes nothing. Streams `[true]`,
 * `[false]` if nothing has failed, `[reason]` if it cannot go on, or [a refusal](#entities). `[{ warning }]` may stand
 * for `[true]`. `takesWarning` is always true.
 *
 * @needs `end`, and `call WORKFLOW#$retry`; with `from` also `call WORKFLOW#$restart`
 */
export const RUN_RETRY = defineBuiltin({
  name: 'runRetry',
  kind: 'stream',
  needs: retryNeeds,
  args: [
    ['workflow', option.string(64)],
    ['key', option.string()],
    ['id', option.string(64)],
    ['from', unchecked<string | null>()],
    ['ignoreCleanUp', isTrue],
    ['as?', unchecked<string>()],
    // The last release answers with a warning only if this is set.
    ['takesWarning', isTrue],
  ],
  result: returns<Reply<RetryAnswer>>(),
})

/**
 * Like `runRetry`, with two more options. With `dryRun`, it only answers.
 *
 * @needs as `runRetry`; with `restartChildren` also `call WORKFLOW#$restart`
 */
export const RUN_RETRY_WITH = defineBuiltin({
  name: 'runRetryWith',
  kind: 'stream',
  needs: retryNeeds,
  args: [...RUN_RETRY.args, ['restartChildren', isTrue], ['dryRun', isTrue]],
  result: returns<Reply<RetryAnswer>>(),
})

function retryNeeds([
  workflow,
  _key,
  _id,
  from,
  _ignoreCleanUp,
  _as,
  _takesWarning,
  restartChildren,
]: readonly unknown[]): Need[] {
  const repeats = from !== null || restartChildren === true
  return ['end', rightOfKind(workflow, 'retry'), ...(repeats ? [rightOfKind(workflow, 'restart')] : [])]
}

export function streamRetry(
  portal: Parameters<typeof askStream>[0],
  { workflow, key, id, as }: { workflow: string; key: string; id: string; as?: string | undefined },
  { from, ignoreCleanUp = false, restartChildren = false, dryRun = false }: RetryFlags,
): AsyncIterable<Reply<RetryAnswer>> {
  const args = [workflow, key, id, from ?? null, ignoreCleanUp, as, true] as const
  return askStream(portal, RUN_RETRY_WITH, ...args, restartChildren, dryRun)
}

export type PauseAct = 'pause' | 'resume'

/**
 * Pauses or resumes a workflow's tenant, or with null all of it. Streams `[null]`, or [a refusal](#entities).
 * Of the attempts with one `id`, only the first commits.
 *
 * @needs `end`, and `call WORKFLOW#$pause` or `call WORKFLOW#$resume`
 */
export const RUN_PAUSE = defineBuiltin({
  name: 'runPause',
  kind: 'stream',
  needs: ([act, workflow]) => ['end', rightOfKind(workflow, act)],
  args: [
    ['act', option.oneOf<PauseAct>(['pause', 'resume'])],
    ['workflow', option.string(64)],
    ['tenant', unchecked<string | null>()],
    ['as?', unchecked<string>()],
    ['id', option.string(64)],
  ],
  result: returns<Reply<null>>(),
})

export interface QueueReport {
  readonly oldestQueuedMs: number | null
  readonly isPaused: boolean
  readonly pausedTenants: readonly string[]
}

/**
 * Returns `{ oldestQueuedMs, isPaused, pausedTenants }` from the store. The first is null if no run is queued.
 *
 * @needs `call WORKFLOW#$list`, `see`
 */
export const RUN_QUEUE = defineBuiltin({
  name: 'runQueue',
  needs: ([workflow]) => [rightOfKind(workflow, 'list'), 'see'],
  args: [['workflow', option.string(64)]],
  result: returns<QueueReport>(),
})

/** Returns steps that wait here for a run of their own full queue, one for each workflow, as `{ workflow, key, step, awaitedKey, limit }`. */
export const RUN_BLOCKED = defineBuiltin({
  name: 'runBlocked',
  needs: 'see',
  args: [],
  result: returns<BlockedStep[]>(),
})

function rightOfKind(kind: unknown, name: unknown): Need {
  return rightTo('call', typeof kind === 'string' && typeof name === 'string' ? `${kind}#$${name}` : undefined)
}

function errorNeeds(withErrors: unknown): Need[] {
  return withErrors === true ? ['logs'] : []
}
