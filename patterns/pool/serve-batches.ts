import { InvalidArgument } from '../../node/errors/errors.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import type { Task } from '../../rpc/callee/task.ts'
import { decode, encodeInPlace } from '../../rpc/codec/codec.ts'
import { transferable } from '../../rpc/codec/transferable.ts'
import { serve, type ServedBuiltin } from '../../rpc/functions/define-builtin.ts'
import { BATCH, type BatchEntry, type BatchReply, OPEN_JOURNAL } from './builtins.ts'
import { JournalWriter } from './batch-journal.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { RuntimeState } from '../../nursery/runtime/runtime-state.ts'

const journals = new RuntimeState<JournalWriter>()

/** A worker's side of batches. */
export const batchBuiltins: readonly ServedBuiltin<ActorRuntime>[] = [
  serve(OPEN_JOURNAL, (runtime, peer, path) => {
    if (peer !== runtime.options.parent?.id || journals.of(runtime) !== undefined)
      throw new InvalidArgument("only an actor's parent can open its journal, and only once")
    journals.set(runtime, new JournalWriter(path))
  }),
  serve(BATCH, async (runtime, peer, entries): Promise<BatchReply> => {
    const { options, rpc } = runtime
    const journal = journals.of(runtime)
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
  }),
]
