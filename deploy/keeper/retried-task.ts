import { areaLog } from '../../node/actor/log.ts'
import { equalJitter, ExponentialBackoff } from '../../node/async/backoff.ts'
import { outsideScopes } from '../../node/scopes/cancel-scope.ts'
import type { Deployer } from '../runtime/deployer.ts'
import { CATCH_UP_RETRY_MAX_MS, CATCH_UP_RETRY_MS, scaled } from '../waits.ts'

/** Background work of a host. It runs when asked, never twice at a time, and again after a failure. */
export class RetriedTask {
  /** Why the last run has failed. */
  problem: string | undefined
  readonly #deployer: Deployer
  readonly #failure: string
  readonly #work: () => Promise<void>
  readonly #backoff = new ExponentialBackoff(scaled(CATCH_UP_RETRY_MS), scaled(CATCH_UP_RETRY_MAX_MS))
  #latest = Promise.resolve()
  #isQueued = false
  #timer: NodeJS.Timeout | undefined

  /** @param failure begins the warning in the log */
  constructor(deployer: Deployer, failure: string, work: () => Promise<void>) {
    this.#deployer = deployer
    this.#failure = failure
    this.#work = work
  }

  /** Resolves after a run that has begun since this call. It never rejects. */
  run(): Promise<void> {
    if (this.#isQueued) return this.#latest
    this.#isQueued = true
    this.#latest = outsideScopes(async () => await this.#latest.then(async () => await this.#attempt()))
    return this.#latest
  }

  runAfter(ms: number): void {
    this.stopTimer()
    if (!this.#deployer.isLeaving) this.#timer = setTimeout(() => void this.run(), ms).unref()
  }

  stopTimer(): void {
    clearTimeout(this.#timer)
  }

  async #attempt(): Promise<void> {
    this.#isQueued = false
    this.stopTimer()
    if (this.#deployer.isLeaving) return
    try {
      await this.#deployer.runtime.scope.run(this.#work)
      this.problem = undefined
      this.#backoff.reset()
    } catch (error) {
      this.#retry((error as Error).message)
    }
  }

  #retry(problem: string): void {
    const isNews = this.problem === undefined && !this.#deployer.isLeaving
    if (isNews) areaLog('deploy').warn(`${this.#failure}: ${problem}`)
    this.problem = problem
    this.runAfter(equalJitter(this.#backoff.next()))
  }
}
