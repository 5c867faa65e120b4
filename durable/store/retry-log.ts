// No caller sees the failure of a replica's own work, which is simply tried again. So a bug or damaged data must show in
// the log.
import { areaLog } from '../../node/actor/log.ts'
import { BackgroundTask, type BackgroundTaskOptions } from '../../node/async/background-task.ts'
import { RecentCauses } from '../../node/async/recent-causes.ts'
import { describeError } from '../../node/errors/errors.ts'
import { isError } from '../../node/errors/is-error.ts'
import { placeIn } from '../../node/errors/stack-place.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { StoreFailed } from './store.ts'

/** Logs the failures of work that many keys repeat, without repeating a warning for each. */
export class RetryLog {
  readonly #scope: CancelScope
  readonly #causes = new RecentCauses()

  /** @param scope the actor's. After its cancel, work fails for that reason and is not tried again. */
  constructor(scope: CancelScope) {
    this.#scope = scope
  }

  /** @param what the work, such as "reading a timer" */
  report(what: string, error: unknown): void {
    if (this.#scope.cancelled) return
    if (error instanceof StoreFailed || this.#causes.admit(error)) logRetry(what, error)
  }
}

/** A background task that uses the store. @param what the work, such as "purging old receipts" */
export function storeTask(
  scope: CancelScope,
  what: string,
  retryMs: number,
  work: BackgroundTaskOptions['work'],
): BackgroundTask {
  return new BackgroundTask({ scope, work, retryMs: () => retryMs, report: (error) => logRetry(what, error) })
}

function logRetry(what: string, error: unknown): void {
  const line = `${what} has failed, and is tried again: ${describeError(error)}`
  // StoreHealth warns of the store's own failures.
  if (error instanceof StoreFailed) return areaLog('store').debug(line)
  const place = isError(error) ? placeIn(error.stack) : undefined
  areaLog('store').warn(place === undefined ? line : `${line} (${place})`)
}
