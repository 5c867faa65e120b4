import { currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { ActorDied, type ActorRef, Cancelled } from '../../node/errors/errors.ts'
import type { RunningCall } from '../streams/argument-pumps.ts'
import { isTooLarge } from '../codec/heap-budget.ts'
import { cutError } from '../streams/stream-cut.ts'
import { DONE, type Next } from '../streams/stream-reader.ts'
import type { CallScope } from './call-scope.ts'
import { CallStream } from './call-stream.ts'
import type { OpenedCall } from './open-call.ts'

/**
 * The values of an `async function*` that runs in another actor.
 *
 * Leaving the loop early (`break`, `return()`, disposal) cancels the remote generator and waits for its `finally`
 * blocks, for `graceMs` at most. The producer runs ahead of the consumer by one window at most.
 *
 * The nursery in which the stream was opened closes it, unless its body returns the stream or somebody is reading it.
 * An iterator that was taken with `[Symbol.asyncIterator]()` counts as a loop that is reading.
 *
 * The window grows to what the consumer reads in a few round trips, and shrinks when the consumer slows down. Over a
 * unix socket it stays within 1,024 items and 1 MiB.
 *
 * Wrap it for other libraries with `Readable.from`, `ReadableStream.from`, `from` of RxJS or IxJS, or `pipe` of
 * it-pipe. Their own ways to stop, such as `destroy()`, `cancel()` and `take`, reach the producer even while it is
 * yielding nothing. The same holds for a topic's subscription and the results of `pool.map`.
 *
 * - RxJS has no backpressure, so it reads items as fast as they arrive. For its `retry`, or for several subscribers,
 *   write `defer(() => portal.run(fn))`, because each stream can be read only once.
 * - The stages of it-pipe and IxJS are generators, and JavaScript cannot leave a generator while it waits for an item.
 *   To stop a stage at such a moment, cancel the scope around it.
 */
export class RemoteStream<T> extends CallStream<T> {
  readonly #opening: Promise<OpenedCall>
  readonly #producer: ActorRef
  readonly #scope: CallScope
  #opened: OpenedCall | undefined

  /**
   * @param scope cancels the stream and maps its errors
   * @param onEnd called once, when the call has ended
   */
  constructor(
    opening: Promise<OpenedCall>,
    functionId: string,
    producer: ActorRef,
    scope: CallScope,
    onEnd: () => void,
  ) {
    super({ what: `the stream of ${functionId} in ${producer.name}`, scope, isInternal: !scope.isUsers })
    this.#opening = opening
    this.#producer = producer
    this.#scope = scope
    if (scope.isUsers) scope.opener.work?.add(this.usage)
    const unlink = scope.onCancel((reason) => this.abort(reason))
    void this.outcome
      .then(
        () => this.usage.finish(),
        (error: unknown) => (scope.isUsers ? this.usage.onFailure(error, scope.opener) : this.usage.finish()),
      )
      .then(() => {
        unlink()
        onEnd()
      })
  }

  /**
   * Cancels the producer and waits a bounded time for it to stop. Later reads throw the reason. Rejects if the
   * producer's clean-up throws.
   */
  async cancel(reason: Cancelled): Promise<void> {
    await this.closeAs(reason)
  }

  protected get outcome(): Promise<unknown> {
    return this.#opening.then(({ call }) => call.outcome)
  }

  protected override takeReady(): Next<T> | undefined {
    return this.#opened?.channel.takeQueued() as Next<T> | undefined
  }

  protected async pull(): Promise<Next<T>> {
    const reader = currentScope()
    this.#opened ??= await untilCancelled(reader, this.#opening)
    const { call, channel } = this.#opened
    try {
      // A page loses its scope at an `await`.
      const result = await reader.run(() => channel.next())
      if (result.done !== true) return result as Next<T>
    } catch (error) {
      if (error instanceof Cancelled || this.usage.isEnding) throw error
      return await this.#throwCut(call, error)
    }
    // The items have ended. The call's outcome says whether they were all.
    await call.outcome
    return DONE
  }

  protected override async stopSource(reason: Cancelled): Promise<void> {
    // A call that has not opened has nothing to stop.
    const opened = await this.#opening.catch(() => undefined)
    if (opened === undefined) return
    opened.call.cancel(reason)
    try {
      await opened.call.outcome
    } catch (error) {
      if (error !== reason && !(error instanceof ActorDied)) throw error
    } finally {
      opened.channel.abort(reason)
      // Nobody can read the queued items any more.
      opened.channel.close()
    }
  }

  protected override explain(error: unknown): unknown {
    return this.#scope.explain(error)
  }

  /** The outcome of the call, when there is one, explains a broken stream better than the stream can. */
  async #throwCut(call: RunningCall, cause: unknown): Promise<never> {
    const cut = new Cancelled('the consumer', 'the stream was cut')
    call.cancel(cut, true)
    try {
      await call.outcome
    } catch (error) {
      if (error !== cut && !isTooLarge(cause)) throw error
    }
    throw isTooLarge(cause) ? cause : cutError(this.#producer, cause)
  }
}
