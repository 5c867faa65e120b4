import { isOwnFailure, logLostError } from '../../node/actor/lost-errors.ts'
import { GreenroomError } from '../../node/errors/errors.ts'
import { type CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { OpenResource } from '../../node/scopes/open-work.ts'

/** The failure of a stream that nobody is reading is logged after this time. @limit Internal */
const UNREAD_FAILURE_MS = 5_000

/** What a nursery knows of a stream or a context: how it is being used, and why it was closed before its end. */
export class StreamUsage extends OpenResource {
  readonly what: string
  isLoop = false
  /** The reads that have begun so far. */
  reads = 0
  /** Reads and other waits in progress. */
  waiting = 0
  /** Set once its clean-up has begun. */
  isEnding = false
  readonly scope: CancelScope
  readonly #close: () => Promise<unknown>
  #closed: { readonly error: unknown } | undefined
  #isFinished = false
  #timer: NodeJS.Timeout | undefined
  #unlinkOpener: (() => void) | undefined

  /**
   * @param what as in `the stream of words#spell in worker`
   * @param scope its cancel ends the stream
   * @param close cancels the producer and waits for its clean-up
   */
  constructor(handle: object, what: string, scope: CancelScope, close: () => Promise<unknown>) {
    super()
    this.handle = handle
    this.what = what
    this.scope = scope
    this.#close = close
  }

  get isInUse(): boolean {
    return !this.isEnding && !this.scope.cancelled && (this.isLoop || this.waiting > 0)
  }

  async close(nursery: string): Promise<void> {
    const cure = "use it inside the nursery, return it from the nursery's body, or open it before the nursery"
    if (!this.isEnding) this.failReads(this.scope.reason ?? closedError(this.what, `${nursery} has ended: ${cure}`))
    await this.#close().finally(() => this.finish())
  }

  /** Call this once the stream has ended, and any error has reached its reader or the log. */
  finish(): void {
    this.#isFinished = true
    clearTimeout(this.#timer)
    this.#unlinkOpener?.()
    this.unlink()
  }

  /**
   * The stream stays in its nursery until somebody has seen the producer's error, or that was logged.
   *
   * @param opener its cancel logs the error at once, because the process may be about to exit
   */
  onFailure(error: unknown, opener: CancelScope = this.scope): void {
    if (this.#isFinished || !isOwnFailure(error)) return this.finish()
    const logUnread = (): void => {
      if (this.isLoop || this.waiting > 0) return
      logLostError(`${this.what} has failed, and nobody is reading it`, error, opener)
      this.finish()
    }
    this.#timer = setTimeout(logUnread, UNREAD_FAILURE_MS).unref()
    this.#unlinkOpener = opener.onCancel(logUnread)
  }

  /** Makes all later reads throw, unless they already do. */
  failReads(error: unknown): void {
    this.#closed ??= { error }
  }

  /** Counts a wait, so that the nursery leaves this open meanwhile. */
  async during<T>(wait: Promise<T>): Promise<T> {
    this.waiting += 1
    try {
      return await wait
    } finally {
      this.waiting -= 1
    }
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
