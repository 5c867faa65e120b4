import { setImmediate as nextTurn } from 'node:timers/promises'
import { pollUntil } from '../../node/async/poll-until.ts'
import { TransientMap } from '../../node/async/transient-map.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { RuntimeState } from '../../nursery/runtime/runtime-state.ts'
import { untilSent } from '../../rpc/callee/delivery.ts'
import type { Task } from '../../rpc/callee/task.ts'
import { decode, encode } from '../../rpc/codec/codec.ts'
import { transferable } from '../../rpc/codec/transferable.ts'
import { serve, type ServedBuiltin } from '../../rpc/functions/define-builtin.ts'
import { MAX_QUEUED_VALUE_BYTES, QUEUE_TASK, type QueueReply, RECALL_TASKS } from './builtins.ts'

const queues = new RuntimeState<WorkerQueue>()

/** A worker's side of the tasks that a pool on another host sends ahead. */
export const queueBuiltins: readonly ServedBuiltin<ActorRuntime>[] = [
  serve(QUEUE_TASK, async (runtime, peer, ...task) => await queueOf(runtime, peer).run(...task)),
  serve(RECALL_TASKS, (runtime, peer) => queueOf(runtime, peer).recall()),
]

function queueOf(runtime: ActorRuntime, peer: string): WorkerQueue {
  if (peer !== runtime.options.owner?.id) throw new InvalidArgument("only an actor's owner can queue tasks in it")
  return queues.ensure(runtime, () => new WorkerQueue(runtime, peer))
}

/** Starts tasks in order, a limited number at a time. */
class WorkerQueue {
  readonly #runtime: ActorRuntime
  readonly #owner: string
  /** Each wakes a task, and says whether it has a slot. `MAX_TASKS_PER_PEER` bounds them. */
  readonly #waiting = new Set<(hasSlot: boolean) => void>()
  readonly #unanswered = new TransientMap<Task, Task>()
  /** The tasks that have ended in this turn of the event loop. */
  readonly #ended: Task[] = []
  #running = 0

  constructor(runtime: ActorRuntime, owner: string) {
    this.#runtime = runtime
    this.#owner = owner
  }

  async run(functionId: string, args: unknown, concurrency: number): Promise<QueueReply> {
    const call = currentScope() as Task
    call.started = false
    call.countedIn = this.#unanswered.set(call, call)
    const queuedAt = this.#running < concurrency ? undefined : performance.now()
    if (queuedAt === undefined) this.#running++
    else if (!(await this.#wait(call))) return []
    try {
      const startedAt = performance.now()
      const result = await this.#start(call, functionId, decode(args as Uint8Array) as unknown[])
      const bytes = encode(transferable(result, `the result of ${functionId}`))
      if (bytes.length <= MAX_QUEUED_VALUE_BYTES)
        return [bytes, performance.now() - startedAt, startedAt - (queuedAt ?? startedAt)]
      // The pool would learn too late that the next task has started.
      this.recall()
      return [result]
    } finally {
      // This fails only when the actor stops, which cancels the waiting tasks.
      this.#ended.push(call)
      if (this.#ended.length === 1) this.#runtime.discovery.scope.run(() => this.#release()).catch(() => {})
    }
  }

  /** The newest goes first, because the pool puts each at the front of its queue. */
  recall(): void {
    for (const wake of [...this.#waiting].reverse()) wake(false)
  }

  #wait(call: Task): Promise<boolean> {
    call.throwIfCancelled()
    return new Promise((resolve) => {
      const wake = (hasSlot: boolean): void => {
        this.#waiting.delete(wake)
        unlink()
        resolve(hasSlot)
      }
      this.#waiting.add(wake)
      const unlink = call.onCancel(() => wake(false))
    })
  }

  #start(call: Task, functionId: string, args: readonly unknown[]): unknown {
    call.throwIfCancelled()
    // Only a refusal is thrown synchronously, and the function may stop the actor before it returns.
    try {
      call.started = true
      return this.#runtime.rpc.perform(this.#owner, functionId, 'value', args)
    } catch (error) {
      call.started = false
      throw error
    }
  }

  /** The next task may block this thread. So before it starts, the replies must leave and any recall must be read. */
  async #release(): Promise<void> {
    const { network, drain } = this.#runtime
    await nextTurn()
    const ended = this.#ended.splice(0)
    await pollUntil(() => !ended.some((call) => this.#unanswered.has(call)), 1)
    const sent: Promise<void>[] = []
    const unlisten = network.eachConnection((connection) => {
      if (connection.remotePeer.toString() === this.#owner) sent.push(untilSent(connection))
    })
    unlisten()
    await Promise.all(sent)
    // Node reads its sockets between two turns.
    await nextTurn()
    if (drain.hasBegun) this.recall()
    for (const _ of ended) {
      const [wake] = this.#waiting
      if (wake === undefined) this.#running--
      else wake(true)
    }
  }
}
