import { Cancelled } from '../../node/errors/errors.ts'
import { LoopTimer } from '../../node/scopes/loop-timer.ts'
import { decode } from '../../rpc/codec/codec.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { type BatchReply, QUEUE_TASK } from './builtins.ts'
import type { Pipeline, PipelinedCall } from './pipeline.ts'
import type { PoolTask } from './pool-task.ts'
import { POOL_RECALL_MS, type TaskSink, WorkerCall } from './worker-call.ts'
import type { Worker } from './worker.ts'

/** Carries an idempotent task that may wait in its worker's queue. Until its turn, nothing counts against the task. */
export class QueuedCall extends WorkerCall implements PipelinedCall {
  readonly functionId: string
  readonly args: Uint8Array
  readonly #pipeline: Pipeline
  #isWaiting = true
  #recallTimer: NodeJS.Timeout | undefined
  #answerTimer: LoopTimer | undefined

  constructor(worker: Worker, task: PoolTask, args: Uint8Array, sink: TaskSink, graceMs: number) {
    super(worker, [task], undefined, sink, graceMs)
    this.functionId = task.functionId
    this.args = args
    this.#pipeline = worker.pipeline!
  }

  override async run(): Promise<readonly PoolTask[]> {
    const pipeline = this.#pipeline
    pipeline.add(this)
    if (this.#isWaiting) {
      // Twice the expected wait. Later tasks would overtake this one for as long as no worker is idle.
      const lateMs = 2 * (this.#answerMs + pipeline.expectedMs(this.functionId))
      this.#recallTimer = setTimeout(() => this.recall(), Math.ceil(lateMs))
    }
    const tasks = await super.run()
    this.#stopWaiting()
    pipeline.remove(this)
    return tasks
  }

  onTurn(): void {
    if (this.isAnswered || this.worker.state === 'stopped') return
    this.#stopWaiting()
    if (this.scope.cancelled) this.armKill(this.functionId, this.#answerMs)
    else this.armTimeout()
  }

  /** A worker that does not answer is blocked. It will read the recall or cancel before it starts another task. */
  onRecalled(): void {
    const takeBack = (): void => {
      if (!this.#isWaiting || this.isAnswered) return
      this.#cancelWaiting(new Cancelled('its pool', 'the task has moved to another worker'))
      this.sink.requeue(this.tasks.pop()!)
    }
    // An answer may have arrived while this process was busy.
    this.#answerTimer ??= new LoopTimer(this.#answerMs, () => setImmediate(takeBack))
  }

  override recall(): void {
    if (this.#isWaiting && !this.isAnswered) this.#pipeline.recall()
  }

  override onTaskCancelled(task: PoolTask): void {
    if (!this.#isWaiting) return super.onTaskCancelled(task)
    this.#cancelWaiting(task.cancelled!.reason)
    this.onRecalled()
  }

  protected override async send(): Promise<BatchReply> {
    const sentAt = performance.now()
    const reply = await ask(this.worker.portal, QUEUE_TASK, this.functionId, this.args, this.#pipeline.concurrency)
    if (reply.length === 1) this.#pipeline.recordLarge(this.functionId)
    if (reply.length !== 3) return reply
    const [result, ranMs, waitedMs] = reply
    this.#pipeline.record(this.functionId, ranMs, performance.now() - sentAt - ranMs - waitedMs, waitedMs > 0)
    return [decode(result)]
  }

  get #answerMs(): number {
    return 2 * this.#pipeline.roundTripMs + POOL_RECALL_MS
  }

  /** The grace period begins only if it turns out that the task has started. */
  #cancelWaiting(reason: Cancelled): void {
    this.scope.ackMs = this.scope.ackMs! + 2 * this.#answerMs
    this.scope.cancel(reason)
  }

  #stopWaiting(): void {
    this.#isWaiting = false
    clearTimeout(this.#recallTimer)
    this.#answerTimer?.stop()
  }
}
