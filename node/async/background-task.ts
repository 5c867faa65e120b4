import { describeError } from '../errors/errors.ts'
import { isError } from '../errors/is-error.ts'
import { type CancelScope, outsideScopes } from '../scopes/cancel-scope.ts'
import { startRealTimer } from '../scopes/clock.ts'
import { RecentCauses } from './recent-causes.ts'

export interface BackgroundTaskOptions {
  /** The work runs in this scope, whose cancel ends the task. */
  readonly scope: CancelScope
  /** One run. It may return the real milliseconds until the next. Otherwise the task waits until it is asked. */
  readonly work: () => Promise<number | void>
  /** The real milliseconds until a failed run is repeated. @param failures those in a row before this one */
  readonly retryMs: (failures: number) => number
  /** Logs a failure. It is called for each new cause, and only rarely for one that repeats. */
  readonly report: (error: unknown) => void
  /** Ends the task before its scope is cancelled, as when a drain has begun. */
  readonly isStopped?: () => boolean
}

/** Work that runs when it is asked or due, never twice at a time, and again after a failure. */
export class BackgroundTask {
  readonly #options: BackgroundTaskOptions
  readonly #causes = new RecentCauses()
  #problem: string | undefined
  #failures = 0
  #latest = Promise.resolve()
  #isQueued = false
  #isRunning = false
  /** Whether {@link wake} was called during the current run. */
  #isWoken = false
  #next: { readonly timer: NodeJS.Timeout; readonly unlink: () => void } | undefined

  constructor(options: BackgroundTaskOptions) {
    this.#options = options
  }

  /** The error's message, if the last run has failed. */
  get problem(): string | undefined {
    return this.#problem
  }

  /** Runs at once, or after the current run. Resolves after a run that has begun since this call. It never rejects. */
  run(): Promise<void> {
    if (this.#isQueued) return this.#latest
    this.#isQueued = true
    const previous = this.#latest
    this.#latest = outsideScopes(async () => {
      await previous
      await this.#options.scope.run(async () => await this.#runOnce())
    })
    return this.#latest
  }

  /** Like {@link run}, but it does not shorten the delay after a failure. So it may be called at any rate. */
  wake(): void {
    if (this.#isRunning) this.#isWoken = true
    else if (this.#failures === 0) void this.run()
  }

  /** Replaces the time of the next run. The wait does not keep the process alive. */
  runAfter(ms: number): void {
    this.#stopTimer()
    if (this.#isStopped()) return
    const timer = startRealTimer(ms, () => void this.run()).unref()
    this.#next = { timer, unlink: this.#options.scope.onCancel(() => clearTimeout(timer)) }
  }

  async #runOnce(): Promise<void> {
    this.#isQueued = false
    this.#stopTimer()
    if (this.#isStopped()) return
    this.#isRunning = true
    this.#isWoken = false
    try {
      const nextMs = await this.#options.work()
      this.#noteSuccess()
      if (this.#isWoken) void this.run()
      else if (typeof nextMs === 'number') this.runAfter(nextMs)
    } catch (error) {
      this.#noteFailure(error)
    } finally {
      this.#isRunning = false
    }
  }

  #noteSuccess(): void {
    this.#problem = undefined
    this.#failures = 0
    this.#causes.clear()
  }

  #noteFailure(error: unknown): void {
    this.#problem = isError(error) ? error.message : describeError(error)
    // The stop itself makes work fail, and nothing is left to repeat.
    if (this.#isStopped()) return
    if (this.#causes.admit(error)) this.#options.report(error)
    this.runAfter(this.#options.retryMs(this.#failures))
    this.#failures += 1
  }

  #stopTimer(): void {
    clearTimeout(this.#next?.timer)
    this.#next?.unlink()
    this.#next = undefined
  }

  #isStopped(): boolean {
    return this.#options.scope.cancelled || this.#options.isStopped?.() === true
  }
}
