import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import { memoryMeter } from './memory-meter.ts'

/** How often an instance with a memory limit is measured. @limit Deployments */
const MEMORY_CHECK_MS = 500

/**
 * Calls back once, when a process and its descendants together have more resident memory than the limit.
 *
 * @param limitMb in units of 2^20 bytes
 * @returns a function that stops watching. Call it when the process exits.
 */
export function watchMemory(pid: number, limitMb: number, onExceeded: (usedMb: number) => void): () => void {
  const measureKb = memoryMeter(pid, limitMb * 1024)
  let isStopped = false
  let hasWarned = false
  const timer = setTimeout(() => void check(), MEMORY_CHECK_MS).unref()

  async function check(): Promise<void> {
    const usedKb = await measureKb().catch(warnUnmeasured)
    if (isStopped) return
    if (usedKb !== undefined && usedKb > limitMb * 1024) onExceeded(Math.ceil(usedKb / 1024))
    else timer.refresh()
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
