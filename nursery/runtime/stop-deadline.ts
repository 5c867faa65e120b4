import { Worker } from 'node:worker_threads'
import { areaLog } from '../../node/actor/log.ts'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'
import type { ActorRuntime } from './actor-runtime.ts'
import { skippedTime } from '../../node/scopes/clock.ts'
import { heldMs, SHUTDOWN } from '../../node/scopes/holds.ts'
import { debugHooks } from '../../rpc/debug-hooks.ts'

/** The least time that a root has to stop after a signal. @limit Internal */
export const SIGNAL_GRACE_MS = 1_800
/** The extra time that a stopping root gets if its event loop is blocked. It is then killed. @limit Internal */
const DEAF_ROOT_MS = 100
/** Milliseconds that the root keeps for its own clean-up after the last grace period and its SIGKILL. */
const ROOT_CLEANUP_MS = 550
const CHECK_MS = 100

/** One thread watches both the drain and the stop that follows it. */
let sharedWatchdog: Worker | undefined
let expiresAt = Infinity

/** The milliseconds that a signalled root has left to stop; Infinity without a signal. */
export function msUntilStopDeadline(): number {
  return Math.max(0, expiresAt - performance.now())
}

/**
 * Calls `onExpired` when a signalled root has used up its time. The process is expected to exit, so nothing stops this.
 *
 * The deadline covers the grace periods of the nurseries and children that exist now, for as long as they exist. It moves,
 * because a supervisor stops its children one after the other.
 *
 * @param runtime missing while the root is starting
 * @param notBefore returns a time by `performance.now()` before which the deadline does not end
 */
export function startStopDeadline(
  runtime: ActorRuntime | undefined,
  notBefore: () => number,
  onExpired: () => void,
): void {
  const start = performance.now()
  const graceEnd = runtime === undefined ? (): number => start : trackGracePeriods(runtime, start)
  sharedWatchdog ??= startWatchdog()
  const watchdog = sharedWatchdog
  let earliest = start + SIGNAL_GRACE_MS
  const stoppedMs = (): number => heldMs(SHUTDOWN) + skippedTime()
  const stoppedBefore = stoppedMs()
  const check = (): void => {
    const now = performance.now() - (stoppedMs() - stoppedBefore)
    const end = graceEnd() + ROOT_CLEANUP_MS
    // When the children finish early, the root still gets its usual time after them.
    earliest = Math.max(earliest, Math.min(end, now + SIGNAL_GRACE_MS))
    const next = Math.max(earliest, end, notBefore())
    if (now >= next) return onExpired()
    expiresAt = performance.now() + next - now
    // A debugger may pause this thread for any length of time.
    const blockedMs = debugHooks?.isAttached === true ? MAX_TIMEOUT_MS : next - now + DEAF_ROOT_MS
    watchdog?.postMessage(Math.min(MAX_TIMEOUT_MS, blockedMs))
    setTimeout(check, Math.min(CHECK_MS, next - now))
  }
  check()
}

/** Lets a signalled root finish its calls. One that blocks the event loop beyond `ms` and the grace period gets it killed. */
export async function finishUnderWatchdog(ms: number, finish: () => Promise<unknown>): Promise<void> {
  sharedWatchdog ??= startWatchdog()
  if (debugHooks?.isAttached !== true) sharedWatchdog?.postMessage(Math.min(MAX_TIMEOUT_MS, ms + SIGNAL_GRACE_MS))
  await finish()
}

/** Work that starts after the signal does not count: a loop that ignores its cancel could extend the deadline for ever. */
function trackGracePeriods(runtime: ActorRuntime, start: number): () => number {
  const atSignal = new Set([...runtime.nurseries(), ...runtime.children.list()])
  return () => {
    let end = start
    for (const nursery of runtime.nurseries())
      if (atSignal.has(nursery)) end = Math.max(end, start + (nursery.graceMs ?? 0))
    for (const child of runtime.children.list())
      if (atSignal.has(child)) end = Math.max(end, (child.stoppingSince ?? start) + child.stopMs)
    return end
  }
}

/** A thread that kills the process after the last delay that it was sent. A blocked main thread runs no timers. */
function startWatchdog(): Worker | undefined {
  // The working directory may be removed, or the system out of threads. The timer of the main thread still applies.
  const onError = (error: unknown): void => areaLog('nursery').debug('the stop watchdog did not start', error)
  try {
    const worker = new Worker(WATCHDOG, { eval: true, execArgv: [], env: {}, stdout: true, stderr: true })
    worker.on('error', onError).unref()
    return worker
  } catch (error) {
    onError(error)
    return undefined
  }
}

// The write is asynchronous, so that a full stderr pipe cannot hold up the kill.
const WATCHDOG = `
const kill = () => process.kill(process.pid, 'SIGKILL')
const expire = () => {
  require('node:fs').write(2, 'greenroom: the event loop is still blocked at the end of the grace period: SIGKILL\\n', kill)
  setTimeout(kill, 50)
}
let timer
require('node:worker_threads').parentPort.on('message', (ms) => {
  clearTimeout(timer)
  timer = setTimeout(expire, ms)
})
`
