import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { warnOfSlowness } from '../../node/actor/log.ts'
import { namedWaits } from '../../node/scopes/waits.ts'
import type { ActorRuntime, LiveNursery } from './actor-runtime.ts'
import { isHeld, SHUTDOWN } from '../../node/scopes/holds.ts'

/** A warning names code that has ignored a cancel for this long. @limit Internal */
const SLOW_STOP_MS = 3_000
/** Items that one log line names. The rest are counted. */
const MAX_NAMED = 10

export const MAIN_FUNCTION = 'the function given to run()'

/** The body, tasks and actors of a nursery that have not ended. */
export function unfinishedIn({ recorder, runningBody }: LiveNursery): string[] {
  const children = recorder.alive().map(({ kind, name }) => `${kind} '${name}'`)
  if (runningBody === undefined) return children
  return [`the body of a nursery${runningBody === '' ? '' : ` (${runningBody})`}`, ...children]
}

/** The calls that an actor is still serving, and its work under claims. */
export function unfinishedDuties({ rpc, discovery }: ActorRuntime): string[] {
  return [
    ...rpc.activeCalls().served.map(({ functionId }) => `a call of ${functionId}`),
    ...new Set(discovery.claimedWork.values().map(({ name }) => `the work under the claim '${name}'`)),
  ]
}

/** Everything that is still running in an actor. It asks no child, so it also works just before an exit. */
export function unfinishedWork(runtime: ActorRuntime): string[] {
  return [
    ...runtime.nurseries().flatMap(unfinishedIn),
    ...unfinishedDuties(runtime),
    ...namedWaits().map(({ what }) => `code that is ${what}`),
  ]
}

export function listWork(work: readonly string[]): string {
  const rest = work.length > MAX_NAMED ? ` and ${work.length - MAX_NAMED} more` : ''
  return `${work.slice(0, MAX_NAMED).join(', ')}${rest}`
}

/**
 * Warns once if `work` lists anything {@link SLOW_STOP_MS} after `scope` is cancelled. While it lists nothing, it is asked
 * again at that interval.
 *
 * @param graceMs replaces that interval if it is longer
 * @returns a function that ends the watch
 */
export function warnIfCancelIgnored(
  scope: CancelScope,
  waiter: string,
  work: () => readonly string[],
  graceMs = 0,
): () => void {
  let timer: NodeJS.Timeout | undefined
  const unlink = scope.onCancel(({ by, why }) => {
    timer = setInterval(
      () => {
        const running = work()
        if (running.length === 0 || isHeld(SHUTDOWN)) return
        clearInterval(timer)
        warnOfSlowness(
          'nursery',
          `${waiter} was cancelled (by ${by}: ${why}) and still waits for ${listWork(running)}. Pass currentSignal() to whatever that code awaits, so that it can stop`,
        )
      },
      Math.max(SLOW_STOP_MS, graceMs),
    ).unref()
  })
  return () => {
    unlink()
    clearInterval(timer)
  }
}
