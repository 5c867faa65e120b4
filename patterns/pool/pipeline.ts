import { tryEncode } from './batcher.ts'
import { MAX_QUEUED_VALUE_BYTES } from './builtins.ts'
import type { PoolTask } from './pool-task.ts'

/** A worker with a higher `concurrency` gets no tasks ahead. @limit Internal */
// Its calls overlap anyway, and plain ones take less CPU time.
export const MAX_AHEAD_CONCURRENCY = 16
/** Tasks that are sent ahead to one worker. @limit Internal */
const MAX_POOL_AHEAD = 256
/** The arguments of the tasks that are sent ahead to one worker. Further tasks wait in the pool. @limit Internal */
// Half of a lane's first window, so that a recall is not stuck behind them while the worker is blocked.
const MAX_POOL_AHEAD_BYTES = 128 * 1024
/** Round trips of work that are sent ahead. One would do if nothing varied. @limit Internal */
const ROUND_TRIPS_AHEAD = 2
/** A queue is refilled when it has fallen below this share, so that the worker reads several tasks at once. */
const REFILL_SHARE = 0.65
/** A task that takes this many round trips gains too little from being sent ahead. @limit Internal */
const LONG_TASK_ROUND_TRIPS = 50
/** Tasks of a function that go as plain calls after a large value, which was encoded in vain. @limit Internal */
const PLAIN_CALLS = 16

/** A call in a {@link Pipeline}. */
export interface PipelinedCall {
  readonly functionId: string
  readonly args: Uint8Array
  onTurn(): void
  onRecalled(): void
}

/**
 * The pool's view of the queue in a worker on another host, which decides how many tasks to send ahead.
 *
 * The worker starts tasks in order, and sends each reply before it starts the next. So the first `concurrency` calls
 * without a reply are running, and the others had not started half a round trip ago.
 */
export class Pipeline {
  readonly concurrency: number
  roundTripMs = 0
  readonly #sendRecall: () => void
  readonly #calls: PipelinedCall[] = []
  readonly #taskMs = new Map<string, number>()
  readonly #plainCallsLeft = new Map<string, number>()
  #waitingBytes = 0
  #isFilling = false
  /** From a recall until a running task ends, nothing is sent ahead. */
  #isRecalled = false

  constructor(concurrency: number, sendRecall: () => void) {
    this.#sendRecall = sendRecall
    this.concurrency = concurrency
  }

  /** How many tasks of a function to send ahead. */
  depthFor(functionId: string): number {
    const share = this.roundTripMs / this.expectedMs(functionId)
    if (!(share * LONG_TASK_ROUND_TRIPS > 1)) return 0
    return Math.min(MAX_POOL_AHEAD, Math.ceil(ROUND_TRIPS_AHEAD * share * this.concurrency))
  }

  expectedMs(functionId: string): number {
    return this.#taskMs.get(functionId) ?? Infinity
  }

  /** Whether a busy worker should get this task now. @param load its calls; the queue does not wait for plain ones */
  hasRoom({ functionId }: PoolTask, load: number): boolean {
    if (this.#isRecalled || load !== this.#calls.length || this.#waitingBytes >= MAX_POOL_AHEAD_BYTES) return false
    const depth = Math.min(this.depthFor(functionId), this.depthFor(this.#calls[0]!.functionId))
    this.#isFilling = load - this.concurrency < (this.#isFilling ? depth : REFILL_SHARE * depth)
    return this.#isFilling
  }

  /** Returns a task's encoded arguments, or `undefined` if it needs a plain call. */
  encode({ functionId, args, encoded }: PoolTask): Uint8Array | undefined {
    const left = this.#plainCallsLeft.get(functionId) ?? 0
    if (left > 0) return void this.#plainCallsLeft.set(functionId, left - 1)
    const bytes = encoded ?? tryEncode(args)
    if (bytes !== undefined && bytes.length <= MAX_QUEUED_VALUE_BYTES) return bytes
    this.recordLarge(functionId)
    return undefined
  }

  /** @param restMs the call's time outside the worker's queue */
  record(functionId: string, ranMs: number, restMs: number, hasWaited: boolean): void {
    this.#taskMs.set(functionId, 0.75 * (this.#taskMs.get(functionId) ?? ranMs) + 0.25 * ranMs)
    this.#plainCallsLeft.delete(functionId)
    // A call may also wait unread while another task blocks the worker.
    if (!hasWaited || restMs < this.roundTripMs) this.roundTripMs = restMs
  }

  recordLarge(functionId: string): void {
    this.#taskMs.delete(functionId)
    this.#plainCallsLeft.set(functionId, PLAIN_CALLS)
  }

  add(call: PipelinedCall): void {
    this.#calls.push(call)
    if (this.#calls.length <= this.concurrency) call.onTurn()
    else this.#waitingBytes += call.args.length
  }

  remove(call: PipelinedCall): void {
    const index = this.#calls.indexOf(call)
    const next = this.#calls[Math.max(index, this.concurrency)]
    this.#calls.splice(index, 1)
    this.#waitingBytes -= next?.args.length ?? 0
    if (index >= this.concurrency) return
    this.#isRecalled = false
    next?.onTurn()
  }

  /** Asks the worker to return the tasks that it has not started. */
  recall(): void {
    if (this.#isRecalled) return
    this.#isRecalled = true
    this.#sendRecall()
    for (const call of this.#calls.slice(this.concurrency).reverse()) call.onRecalled()
  }
}
