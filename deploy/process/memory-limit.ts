import { areaLog } from '../../node/actor/log.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { describeError } from '../../node/errors/errors.ts'
import { memoryMeter, type Measured } from './memory-meter.ts'

/** How often an instance with a memory limit is measured. @limit Internal */
const MEMORY_CHECK_MS = 500
/** An instance that uses this many times its `--memory` is killed, instead of being replaced. @limit Internal */
export const MEMORY_KILL_FACTOR = 2
/** How long an instance may take to free its garbage, before its memory counts. @limit Internal */
const COLLECT_GARBAGE_MS = 3_000

/** What a memory limit does to its process. */
interface Limited {
  readonly pid: number
  readonly measured: Measured
  collectGarbage(): Promise<void>
  /** Called at each check that finds it above the limit. */
  onExceeded(why: string): void
  kill(why: string): void
}

/**
 * Enforces `--memory`. V8 lets garbage grow towards its own limit, which is higher, so the process first gets to free that.
 *
 * @param limitMb of resident memory, in units of 2^20 bytes
 * @returns a function that stops watching. Call it when the process exits.
 */
export function limitMemory(limited: Limited, limitMb: number): () => void {
  let garbage: 'unknown' | 'being freed' | 'freed' = 'unknown'

  async function freeGarbage(): Promise<void> {
    garbage = 'being freed'
    // If the process cannot be asked, the next check decides without that.
    await waitAtMost(COLLECT_GARBAGE_MS, limited.collectGarbage()).catch(() => {})
    garbage = 'freed'
  }

  return watchMemory(limited, limitMb, (usedMb) => {
    const why = `it used ${usedMb} MiB of memory, and --memory allows ${limitMb} MiB`
    if (usedMb > MEMORY_KILL_FACTOR * limitMb) limited.kill(why)
    else if (usedMb <= limitMb) garbage = garbage === 'freed' ? 'unknown' : garbage
    else if (garbage === 'unknown') void freeGarbage()
    else if (garbage === 'freed') limited.onExceeded(why)
  })
}

/** Reports the resident memory at each check. Returns a function that stops that. */
function watchMemory({ pid, measured }: Limited, limitMb: number, onMeasured: (usedMb: number) => void): () => void {
  const measureKb = memoryMeter(pid, measured, limitMb * 1024)
  let isStopped = false
  let hasWarned = false
  const timer = setTimeout(() => void check(), MEMORY_CHECK_MS).unref()

  async function check(): Promise<void> {
    const usedKb = await measureKb().catch(warnUnmeasured)
    if (isStopped) return
    timer.refresh()
    if (usedKb !== undefined) onMeasured(Math.ceil(usedKb / 1024))
  }

  function warnUnmeasured(error: unknown): undefined {
    if (hasWarned) return
    hasWarned = true
    areaLog('deploy').warn(
      `the limit of ${limitMb} MB does not hold while the memory of process ${pid} cannot be measured: ${describeError(error)}`,
    )
  }

  return () => {
    isStopped = true
    clearTimeout(timer)
  }
}
