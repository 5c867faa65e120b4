// The built-ins with which a parent's pool runs tiny tasks in a worker, one after another.
import * as option from '../../node/input/option-types.ts'
import { defineBuiltin, returns, unchecked } from '../../rpc/functions/define-builtin.ts'

/** A function id and its arguments. Objects are encoded for each task, so that no two tasks share one. */
export type BatchEntry = readonly [functionId: string, args: readonly unknown[] | Uint8Array]

/** The result of the last task that ran, unless it is in the journal. */
export type BatchReply = readonly [] | readonly [result: unknown]

/** Parent only, once. Opens a pool's [batch journal](../patterns/pool/batch-journal.ts). */
export const OPEN_JOURNAL = defineBuiltin({ name: 'openJournal', needs: 'own tree', args: [['path', option.string()]] })

/**
 * Parent only. Runs a pool's tasks in order. Each is `[function, args]`, where `args` is a list or its encoding. Appends
 * each result to the journal, then ends if the stop byte is set. Returns `[]`, or `[result]` if that did not fit. The
 * first error ends the batch, and is marked as a refusal if its task did not start. Version 0.2.0 returns
 * `"draining"` for such a task.
 */
export const BATCH = defineBuiltin({
  name: 'batch',
  needs: 'own tree',
  args: [['tasks', unchecked<readonly BatchEntry[]>()]],
  result: returns<BatchReply>(),
  runsUserCode: true,
})
