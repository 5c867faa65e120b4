import { constants } from 'node:os'
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import type { OptionTypes } from '../../node/input/read-options.ts'
import { hasSignals } from '../../node/system/platform.ts'
import type { StartMethod } from '../events/start-method.ts'

/** How often an actor's memory and CPU limits are checked. @limit Internal */
export const LIMIT_CHECK_MS = 50
/** Lowest `limits.memoryMb`. @limit Option */
// An actor cannot boot with less.
export const MIN_MEMORY_MB = 64

/** Resource limits for an actor. */
export interface ActorLimits {
  /**
   * Memory limit in MiB, at least 64. It counts resident memory for a process, or live JavaScript heap for a thread. It
   * is checked every 50 ms. An actor that exceeds it dies with an error that names the limit. Default: none.
   *
   * A short peak between two checks can pass.
   *
   * A thread's `memoryMb` guards against leaks, but does not protect the rest of the process. Use a process for work
   * that may exhaust memory. The limit works like this:
   *
   * - Only live objects count. When the heap is over the limit, the parent forces a full garbage collection through
   *   Node's inspector, without opening a port. That pauses the thread, and ends any sampling heap profile in it. If
   *   Node has no inspector, the thread dies when its heap, garbage included, reaches four times the limit.
   * - Buffers and native memory do not count.
   * - The parent makes the checks, so there are none while its event loop is blocked.
   * - Node's own heap limit applies too, even if `--max-old-space-size` sets it below `memoryMb`. A thread that grows
   *   slowly into that limit dies alone. But if one large allocation crosses it, Node aborts the whole process.
   */
  readonly memoryMb?: number
  /** Total CPU time in seconds, above 0. An actor that exceeds it dies. Processes only. Default: none. */
  readonly cpuSeconds?: number
  /**
   * Scheduling priority, from -20 (highest) to 19 (lowest). Negative values need privileges. Processes only. Default:
   * unchanged.
   */
  readonly nice?: number
}

export const LIMIT_OPTIONS: OptionTypes<ActorLimits> = {
  memoryMb: option.number(`at least ${MIN_MEMORY_MB} and finite`, (mb) => mb >= MIN_MEMORY_MB && mb < Infinity),
  cpuSeconds: option.number('above 0 and finite', (seconds) => seconds > 0 && seconds < Infinity),
  nice: option.integer(constants.priority.PRIORITY_HIGHEST, constants.priority.PRIORITY_LOW),
}

/** The signal that ends a process over each limit. V8 and the kernel use the same ones. */
export const LIMIT_SIGNALS = { memoryMb: 'SIGABRT', cpuSeconds: 'SIGXCPU' } as const

/** @throws InvalidArgument when the start method cannot enforce a limit */
export function checkLimits(limits: ActorLimits, method: StartMethod): void {
  const { memoryMb, cpuSeconds, nice } = limits
  if (method === 'warm' && (memoryMb ?? cpuSeconds ?? nice) !== undefined)
    throw new InvalidArgument(
      "limits cannot be applied to a warm process, which is already running: use startMethod 'process'",
    )
  if (method === 'thread' && (cpuSeconds ?? nice) !== undefined)
    throw new InvalidArgument("a thread has no cpuSeconds or nice of its own: use startMethod 'process'")
}

/** Describes the exceeded limit, if the exit signal or code points to one. */
export function overLimit(
  limits: ActorLimits,
  signal: NodeJS.Signals | null,
  code?: number | null,
): string | undefined {
  const { memoryMb, cpuSeconds } = limits
  if (memoryMb !== undefined && signal === LIMIT_SIGNALS.memoryMb)
    return `it exceeded its limit of ${memoryMb} MiB of memory`
  if (cpuSeconds !== undefined && signal === LIMIT_SIGNALS.cpuSeconds)
    return `it exceeded its limit of ${cpuSeconds} s of CPU time`
  if (!hasSignals && code === 1 && (memoryMb ?? cpuSeconds) !== undefined)
    return 'its process exited with code 1, perhaps for exceeding its memory or CPU limit'
  return undefined
}
