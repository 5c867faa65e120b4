import { Cancelled } from '../../node/errors/errors.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { wasRefused } from '../../rpc/caller/refusals.ts'
import type { RemoteStream } from '../../rpc/caller/remote-stream.ts'
import { addObservableInterop } from '../../rpc/streams/observable.ts'
import { PoolTask } from './pool-task.ts'
import type { Scheduler } from './scheduler.ts'

/** The stream from one worker. Another attempt follows only if that worker did not start the task. */
interface Attempt {
  readonly stream: RemoteStream<unknown>
  /** Resolves with `undefined` when the task has ended. */
  readonly next: Promise<Attempt | undefined>
}

/** The values of an `async function*` that runs as a task of a pool. */
export class TaskStream implements AsyncIterableIterator<unknown, undefined>, AsyncDisposable {
  readonly #task: PoolTask
  readonly #outcome: Promise<unknown>
  #upcoming = Promise.withResolvers<Attempt | undefined>()
  /** The attempt that is read. */
  #attempt = this.#upcoming.promise
  #latest: RemoteStream<unknown> | undefined
  #isDone = false

  static {
    addObservableInterop(this.prototype)
  }

  constructor(scheduler: Scheduler, functionId: string, args: readonly unknown[], options: PoolTask['options']) {
    this.#task = new PoolTask(functionId, args, options, (stream) => {
      const { resolve } = this.#upcoming
      this.#upcoming = Promise.withResolvers()
      this.#latest = stream
      resolve({ stream, next: this.#upcoming.promise })
    })
    this.#outcome = scheduler.submit(this.#task)
    const unlink = scheduler.streams.onCancel((reason) => this.#task.cancel(reason))
    const onEnd = (): void => {
      unlink()
      this.#upcoming.resolve(undefined)
    }
    this.#outcome.then(onEnd, onEnd)
  }

  async next(): Promise<IteratorResult<unknown, undefined>> {
    if (this.#isDone) return { done: true, value: undefined }
    const unlink = currentScope().onCancel((reason) => this.#task.cancel(reason))
    try {
      for (let attempt = await this.#attempt; attempt !== undefined; attempt = await (this.#attempt = attempt.next)) {
        try {
          const step = await attempt.stream.next()
          if (step.done !== true) return step
        } catch (error) {
          if ((await attempt.next) === undefined) throw error
        }
      }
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
      await this.#latest?.cancel(this.#task.cancelled!.reason).catch((error: unknown) => {
        if (!wasRefused(error)) throw error
      })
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
