import { setImmediate as nextTurn } from 'node:timers/promises'
import { containFailure } from '../../node/actor/contain-failure.ts'
import { isOwnFailure, logLostError } from '../../node/actor/lost-errors.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { Cancelled, DeadlineExceeded, ProtocolError } from '../../node/errors/errors.ts'
import { CancelScope, currentScope, currentSignal, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { dependOn } from '../../node/scopes/open-work.ts'
import { cancelScope, checkBody } from '../../node/scopes/timeouts.ts'
import { atCallSite } from '../codec/call-site.ts'
import { channelStream, type ContextStream, functionEndedError } from '../streams/context.ts'
import { cutError, StreamCut } from '../streams/stream-cut.ts'
import type { StreamUsage } from '../streams/stream-usage.ts'
import type { CallScope } from './call-scope.ts'
import type { OpenedCall } from './open-call.ts'
import type { Target } from './target.ts'

/** A context's failure is logged if no read, `result()`, `run()` or disposal has thrown it by then. @limit Internal */
const UNSEEN_FAILURE_MS = 1_000

export interface StartedCall extends OpenedCall {
  readonly target: Target
  readonly scope: CallScope
  /** The function's outcome. */
  readonly result: Promise<unknown>
}

/** The caller's side of a context that has started. It sees that the function's error reaches the caller or the log. */
export class HeldContext {
  readonly #started: StartedCall
  readonly #usage: StreamUsage
  readonly #messages: ContextStream<unknown, unknown>
  readonly #left = new Cancelled('the caller', 'it left the context')
  /** Cancelled when the function fails. */
  readonly #failed = new CancelScope()
  readonly #seen = Promise.withResolvers<void>()
  #failure: unknown
  /** Whether the caller's code has got the failure. */
  #isFailureSeen = false
  #hasReturned = false

  constructor(started: StartedCall, usage: StreamUsage) {
    this.#started = started
    this.#usage = usage
    this.#messages = channelStream(started.channel, async (error, isSend) => await this.#explain(error, isSend))
    void started.result.then(
      () => this.#onReturn(),
      async (error: unknown) => await this.#onFailure(error),
    )
  }

  stream(): ContextStream<unknown, unknown> {
    const stream: ContextStream<unknown, unknown> = {
      next: async () => await this.#use(() => this.#messages.next()),
      send: async (value) => await this.#use(async () => await this.#send(value)),
      end: () => this.#messages.end(),
      [Symbol.asyncIterator]: () => this.#iterate(),
    }
    return dependOn(stream, [this.#usage.handle])
  }

  async result(): Promise<unknown> {
    return await this.#use(async () => {
      await this.#untilEnded()
      return await this.#outcome()
    })
  }

  async run<T>(body: (signal: AbortSignal) => T | Promise<T>): Promise<T> {
    checkBody('context.run', body)
    return await this.#use(async () => {
      if (this.#failed.cancelled) await this.#outcome()
      const { value } = await cancelScope(async (scope) => {
        const unlink = this.#failed.onCancel(() => scope.cancel(`${this.#usage.what} has ended with an error`))
        try {
          return await containFailure('the body of context.run', () => body(currentSignal()))
        } finally {
          unlink()
        }
      })
      if (this.#failed.cancelled) await this.#outcome()
      return value as T
    })
  }

  async dispose(): Promise<void> {
    const { call, channel, scope, result } = this.#started
    this.#usage.isEnding = true
    call.cancel(this.#left)
    try {
      await result
    } catch (error) {
      // A cancelled scope reports its own cancel.
      if (error === this.#left || this.#isFailureSeen || scope.cancelled) return
      this.#report(error)
      throw atCallSite(error)
    } finally {
      channel.close()
    }
  }

  #use<T>(wait: () => Promise<T>): Promise<T> {
    this.#usage.assertOpen()
    return this.#usage.during(wait())
  }

  /** A cancel point. If the function is cancelled too, or has ended, its outcome says more than the cancel. */
  async #untilEnded(): Promise<void> {
    const { scope, result } = this.#started
    try {
      await untilCancelled(currentScope(), Promise.allSettled([result]))
    } catch (reason) {
      if (!scope.cancelled && !this.#hasReturned && !this.#failed.cancelled) throw reason
    }
  }

  async #send(value: unknown): Promise<void> {
    if (this.#hasReturned) throw functionEndedError(this.#usage.what)
    if (this.#failed.cancelled) await this.#outcome()
    await this.#messages.send(value)
  }

  /** The nursery leaves the context open while a read waits, or while a loop is between two reads. */
  #iterate(): AsyncIterableIterator<unknown, undefined> {
    const usage = this.#usage
    let isFirst = true
    const iterator: AsyncIterableIterator<unknown, undefined> = {
      next: async () => {
        const wasFirst = isFirst
        isFirst = false
        usage.isLoop = false
        const result = await this.#use(() => this.#messages.next())
        if (result.done === true) return result
        usage.isLoop = !wasFirst
        return wasFirst ? noticingLoop(result.value, usage) : result
      },
      return: async () => {
        usage.isLoop = false
        return await Promise.resolve({ done: true, value: undefined })
      },
      [Symbol.asyncIterator]: () => iterator,
    }
    return dependOn(iterator, [usage.handle])
  }

  async #outcome(): Promise<unknown> {
    try {
      return await this.#started.result
    } catch (error) {
      this.#report(error)
      throw atCallSite(error)
    }
  }

  /** The outcome of the call, when there is one, explains a broken stream better than the stream can. */
  async #explain(error: unknown, isSend: boolean): Promise<unknown> {
    if (isSend && this.#hasReturned) return functionEndedError(this.#usage.what)
    if (!(error instanceof ProtocolError)) {
      this.#report(error)
      return error
    }
    await this.#outcome()
    if (isSend) return functionEndedError(this.#usage.what)
    return error instanceof StreamCut ? cutError(this.#started.target, error) : error
  }

  #report(error: unknown): void {
    if (error !== this.#failure) return
    this.#isFailureSeen = true
    this.#seen.resolve()
  }

  #onReturn(): void {
    this.#hasReturned = true
    this.#usage.finish()
  }

  async #onFailure(error: unknown): Promise<void> {
    const { scope } = this.#started
    this.#failure = error
    this.#failed.cancel()
    const isAsked = scope.cancelled
      ? !isOwnFailure(error) && !(error instanceof DeadlineExceeded)
      : error === this.#left
    if (!isAsked) await this.#logIfUnseen(error)
    this.#usage.finish()
  }

  async #logIfUnseen(error: unknown): Promise<void> {
    const { opener } = this.#started.scope
    // A cancel only shortens the wait, because the process may be about to exit.
    await waitAtMost(UNSEEN_FAILURE_MS, this.#seen.promise, { scopes: [opener] }).catch(async () => await nextTurn())
    if (this.#isFailureSeen) return
    // The body of `run` may still be cleaning up.
    if (this.#usage.waiting > 0 && !opener.cancelled) return await this.#logIfUnseen(error)
    const cure = 'run the code that needs it in context.run(), or await context.result()'
    logLostError(`${this.#usage.what} has failed while nobody waited for it (${cure})`, error, opener)
  }
}

/**
 * The result of an iterator's first read. Programs also use an iterator to take a single message, so it does not show
 * a loop yet. Every loop looks at `done`, which `(await iterator.next()).value` does not.
 */
function noticingLoop(value: unknown, usage: StreamUsage): IteratorYieldResult<unknown> {
  return {
    get done(): false {
      usage.isLoop = true
      return false
    },
    value,
  }
}
