import { backoffMs } from '../../node/async/backoff.ts'
import { pause } from '../../node/async/wait-at-most.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { ActorDied } from '../../node/errors/errors.ts'
import { startRealTimer } from '../../node/scopes/clock.ts'

/** Attempts of a call with `retry`, the first included. @limit Internal */
export const MAX_CALL_ATTEMPTS = 3
/** The delay before the first retry of a call. It doubles for each further one. @limit Internal */
const RETRY_BACKOFF_MS = 50

/**
 * Retries a call that lost its connection, for at-least-once semantics (A. D. Birrell and B. J. Nelson, "Implementing
 * Remote Procedure Calls", 1984). The function's errors and cancels are not retried.
 *
 * @param again whether this failure may be retried
 */
export async function retrying(
  scope: CancelScope,
  attempt: () => Promise<unknown>,
  again: (error: ActorDied) => boolean,
): Promise<unknown> {
  let mayHaveRun = false
  for (let attempts = 1; ; attempts++) {
    try {
      return await attempt()
    } catch (error) {
      if (!(error instanceof ActorDied)) throw error
      mayHaveRun ||= error.mayHaveRun
      if (attempts === MAX_CALL_ATTEMPTS || scope.cancelled || !again(error))
        throw finalError(error, attempts, mayHaveRun)
    }
    await pause(backoffMs(attempts - 1, RETRY_BACKOFF_MS), { timer: startRealTimer, scopes: [scope] })
  }
}

/** An earlier attempt may have run even if the last one was not sent. */
function finalError(last: ActorDied, attempts: number, mayHaveRun: boolean): ActorDied {
  if (attempts === 1 || mayHaveRun === last.mayHaveRun) return last
  const how = `the last of ${attempts} attempts was not sent, but the call may have run`
  return new ActorDied(last.actor, how, { cause: last, mayHaveRun, lost: last.lost })
}
