import { InvalidArgument } from '../../node/errors/errors.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import type { Task } from '../../rpc/callee/task.ts'
import { decode, encodeInPlace } from '../../rpc/codec/codec.ts'
import { transferable } from '../../rpc/codec/transferable.ts'
import type { BuiltinTable } from '../../rpc/functions/builtins.ts'
import { JournalWriter } from './batch-journal.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'

/** A function id and its arguments. Objects are encoded for each task, so that no two tasks share one. */
export type BatchEntry = readonly [functionId: string, args: readonly unknown[] | Uint8Array]

/** The result of the last task that ran, unless it is in the journal. */
export type BatchReply = readonly [] | readonly [result: unknown]

/** The built-ins with which a parent's pool runs tiny tasks here, one after another. A task's error ends its batch. */
export function batchBuiltins({ options, rpc }: ActorRuntime): Pick<BuiltinTable, 'openJournal' | 'batch'> {
  let journal: JournalWriter | undefined
  return {
    openJournal: (peer, path) => {
      if (peer !== options.parent?.id || journal !== undefined)
        throw new InvalidArgument("only an actor's parent can open its journal, and only once")
      journal = new JournalWriter(path as string)
    },
    batch: async (peer, entries): Promise<BatchReply> => {
      if (peer !== options.parent?.id || journal === undefined)
        throw new InvalidArgument("only an actor's parent can send it a batch, after opening its journal")
      const scope = currentScope() as Task
      journal.beginBatch()
      for (const [id, args] of entries as BatchEntry[]) {
        let running: unknown
        try {
          running = rpc.perform(peer, id, 'value', args instanceof Uint8Array ? (decode(args) as unknown[]) : args)
        } catch (error) {
          // Only a refusal is thrown synchronously. The pool reads the failure as that of this task.
          scope.started = false
          throw error
        }
        const result = await running
        if (!journal.append(encodeInPlace(transferable(result, `the result of ${id}`)))) return [result]
        if (journal.isStopped() || scope.cancelled) break
      }
      return []
    },
  }
}
