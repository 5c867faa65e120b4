import { areaLog } from '../../node/actor/log.ts'
import { BackgroundTask } from '../../node/async/background-task.ts'
import { backoffMs, equalJitter } from '../../node/async/backoff.ts'
import type { Deployer } from '../runtime/deployer.ts'
import { CATCH_UP_RETRY_MAX_MS, CATCH_UP_RETRY_MS, scaled } from '../waits.ts'

/** Background work of a host, which ends when the host begins to leave. @param failure begins a warning in the log */
export function keeperTask(deployer: Deployer, failure: string, work: () => Promise<void>): BackgroundTask {
  return new BackgroundTask({
    scope: deployer.runtime.scope,
    work,
    retryMs: (failures) => equalJitter(backoffMs(failures, scaled(CATCH_UP_RETRY_MS), scaled(CATCH_UP_RETRY_MAX_MS))),
    report: (error) => areaLog('deploy').warn(`${failure}: ${(error as Error).message}`),
    isStopped: () => deployer.isLeaving,
  })
}
