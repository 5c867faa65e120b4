// The built-ins with which a pool gives a worker several tasks at once: a batch if it is local, and otherwise a queue.
import * as option from '../../node/input/option-types.ts'
import { defineBuiltin, returns, unchecked } from '../../rpc/functions/define-builtin.ts'
import { MAX_FUNCTION_ID } from '../../rpc/functions/exposed.ts'

/** A function id and its arguments. Objects are encoded for each task, so that no two tasks share one. */
export type BatchEntry = readonly [functionId: string, args: readonly unknown[] | Uint8Array]

/** The result of the last task that ran, unless it is in the journal. */
export type BatchReply = readonly [] | readonly [result: unknown]

/** Parent only, once. Opens a pool's batch journal, which `patterns/pool/batch-journal.ts` describes. */
export const OPEN_JOURNAL = defineBuiltin({ name: 'openJournal', needs: 'own tree', args: [['path', option.string()]] })

/**
 * Parent only. Runs a pool's tasks in order. Each is `[function, args]`, where `args` is a list or its encoding. Appends
 * each result to the journal, then ends if the stop byte is set. Returns `[]`, or `[result]` if that did not fit. The
 * first error ends the batch, and is marked as a refusal if its task did not start.
 */
export const BATCH = defineBuiltin({
  name: 'batch',
  needs: 'own tree',
  args: [['tasks', unchecked<readonly BatchEntry[]>()]],
  result: returns<BatchReply>(),
  runsUserCode: true,
})

/**
 * A task with larger arguments than this is not sent ahead to a busy worker. A larger result pauses sending ahead.
 * @limit Internal
 */
// It must fit a frame of the lane, so that calls and replies keep their order.
export const MAX_QUEUED_VALUE_BYTES = 96 * 1024

export type QueueReply = BatchReply | readonly [result: Uint8Array, ranMs: number, waitedMs: number]

/**
 * Owner only. Runs a pool's task once fewer than `concurrency` earlier ones have an unsent reply. `args` is an encoded
 * list. Returns `[encoded result, ms run, ms waited]`, or `[result]` above `MAX_QUEUED_VALUE_BYTES`. Returns `[]` if
 * the task stopped waiting without a start: after its cancel, a recall or a large result, or in a drain.
 */
export const QUEUE_TASK = defineBuiltin({
  name: 'queueTask',
  needs: 'own tree',
  args: [
    ['function', option.string(MAX_FUNCTION_ID)],
    ['args', unchecked<Uint8Array>()],
    ['concurrency', option.integer(1, Infinity)],
  ],
  result: returns<QueueReply>(),
  runsUserCode: true,
  isUnlimited: true,
})

/** Owner only. Ends every `queueTask` that still waits. */
export const RECALL_TASKS = defineBuiltin({ name: 'recallTasks', needs: 'own tree', args: [], isUnlimited: true })

/**
 * A pool with `maxTasks` calls it before a worker's first task, which makes the worker list the calls of its tasks. A
 * later call returns when those have ended.
 */
export const AWAIT_LEFT_CALLS = defineBuiltin({
  name: 'awaitLeftCalls',
  needs: 'own tree',
  args: [],
  isUnlimited: true,
})
