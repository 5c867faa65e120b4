import { type Cancelled, GreenroomError } from '../../node/errors/errors.ts'
import { type CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { OpenResource } from '../../node/scopes/open-work.ts'

/**
 * Knows how a stream or a context is being used, and why it was closed before its end.
 *
 * A cancelled read leaves a stream open, but a cancelled loop must close it, because `for await` does not call
 * `return()` when a read throws. Only a loop asks for the iterator, which tells the two apart.
 */
export class StreamUsage extends OpenResource {
  readonly what: string
  isLoop = false
  /** Reads and other waits in progress. */
  waiting = 0
  /** Set once its clean-up has begun. */
  isEnding = false
  readonly #scope: CancelScope
  readonly #close: () => Promise<unknown>
  #closed: { readonly error: unknown } | undefined

  /**
   * @param what as in `the stream of words#spell in worker`
   * @param scope its cancel ends the stream
   * @param close cancels the producer and waits for its clean-up
   */
  constructor(handle: object, what: string, scope: CancelScope, close: () => Promise<unknown>) {
    super()
    this.handle = handle
    this.what = what
    this.#scope = scope
    this.#close = close
  }

  get isInUse(): boolean {
    return !this.isEnding && !this.#scope.cancelled && (this.isLoop || this.waiting > 0)
  }

  async close(nursery: string): Promise<void> {
    const cure = "use it inside the nursery, return it from the nursery's body, or open it before the nursery"
    if (!this.isEnding) this.failReads(this.#scope.reason ?? closedError(this.what, `${nursery} has ended: ${cure}`))
    await this.#close()
  }

  /** Makes all later reads throw, unless they already do. */
  failReads(error: unknown): void {
    this.#closed ??= { error }
  }

  onLoopCancelled(reason: Cancelled): void {
    const cure = 'to put a time limit on one read, call next() on the stream itself'
    const why = `a loop over it was cancelled (${reason.why}): ${cure}`
    this.failReads(this.#scope.reason ?? closedError(this.what, why, { cause: reason }))
  }

  /** Call this when `return()` closes the stream. A loop calls that if its body was cancelled. */
  onReturn(): void {
    const { reason } = currentScope()
    if (this.isLoop && reason !== undefined) this.onLoopCancelled(reason)
    this.isEnding = true
  }

  /** @throws the error that has closed the stream, or the reader's own cancel */
  assertOpen(): void {
    if (this.#closed === undefined) return
    currentScope().throwIfCancelled()
    throw this.#closed.error
  }
}

export function closedError(what: string, why: string, options?: ErrorOptions): GreenroomError {
  return new GreenroomError('STREAM_CLOSED', `${what} is closed, because ${why}`, options)
}
