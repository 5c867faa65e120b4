import { Cancelled } from '../../node/errors/errors.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import type { RemoteStream } from '../../rpc/caller/remote-stream.ts'
import { addObservableInterop } from '../../rpc/streams/observable.ts'
import { PoolTask } from './pool-task.ts'
import type { Scheduler } from './scheduler.ts'

/** The values of an `async function*` that runs as a task of a pool. */
export class TaskStream implements AsyncIterableIterator<unknown, undefined>, AsyncDisposable {
  readonly #task: PoolTask
  /** Resolves with `undefined` if the task ends before it gets a worker. */
  readonly #opened = Promise.withResolvers<RemoteStream<unknown> | undefined>()
  readonly #outcome: Promise<unknown>
  #isDone = false

  static {
    addObservableInterop(this.prototype)
  }

  constructor(scheduler: Scheduler, functionId: string, args: readonly unknown[], options: PoolTask['options']) {
    this.#task = new PoolTask(functionId, args, options, this.#opened.resolve)
    this.#outcome = scheduler.submit(this.#task)
    const unlink = scheduler.streams.onCancel((reason) => this.#task.cancel(reason))
    const onEnd = (): void => {
      unlink()
      this.#opened.resolve(undefined)
    }
    this.#outcome.then(onEnd, onEnd)
  }

  async next(): Promise<IteratorResult<unknown, undefined>> {
    if (this.#isDone) return { done: true, value: undefined }
    const unlink = currentScope().onCancel((reason) => this.#task.cancel(reason))
    try {
      const next = await (await this.#opened.promise)?.next()
      if (next !== undefined) return next
      await this.#outcome
    } catch (error) {
      if (!this.#isDone) {
        this.#isDone = true
        // The task's error explains a cancel by its timeout or signal.
        await this.#outcome
        throw error
      }
    } finally {
      unlink()
    }
    return { done: true, value: undefined }
  }

  async return(): Promise<IteratorResult<unknown, undefined>> {
    if (!this.#isDone) {
      this.#isDone = true
      this.#task.cancel(new Cancelled('the consumer', 'it left the stream'))
      // This waits for the producer, and throws if its clean-up does.
      await (await this.#opened.promise)?.cancel(this.#task.cancelled!.reason)
    }
    return { done: true, value: undefined }
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return()
  }
}
