import { constants } from 'node:os'
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import type { OptionTypes } from '../../node/input/read-options.ts'
import { hasSignals } from '../../node/system/platform.ts'
import type { StartMethod } from '../events/start-method.ts'

/** Milliseconds between two looks at what an actor with limits uses. */
export const LIMIT_CHECK_MS = 50
/** MiB below which an actor does not even boot. */
export const MIN_MEMORY_MB = 64

/** What an actor may use. */
export interface ActorLimits {
  /**
   * MiB, at least 64: of resident memory for a process, of JavaScript heap for a thread. Over it the actor dies with
   * an error that says so; it is looked at every 50 ms.
   */
  readonly memoryMb?: number
  /** Seconds of processor time, above 0, over the actor's whole life; over it the actor dies. Processes only. */
  readonly cpuSeconds?: number
  /** Scheduling priority, -20 (first) to 19 (last); below 0 needs rights. Processes only. */
  readonly nice?: number
}

export const LIMIT_OPTIONS: OptionTypes<ActorLimits> = {
  memoryMb: option.number(`at least ${MIN_MEMORY_MB} and finite`, (mb) => mb >= MIN_MEMORY_MB && mb < Infinity),
  cpuSeconds: option.number('above 0 and finite', (seconds) => seconds > 0 && seconds < Infinity),
  nice: option.integer(constants.priority.PRIORITY_HIGHEST, constants.priority.PRIORITY_LOW),
}

/** The signals by which a process that went over a limit ends: what V8 and the kernel would send for the same. */
export const LIMIT_SIGNALS = { memoryMb: 'SIGABRT', cpuSeconds: 'SIGXCPU' } as const

/** @throws InvalidArgument when the start method cannot enforce a limit */
export function checkLimits(limits: ActorLimits, method: StartMethod): void {
  const { memoryMb, cpuSeconds, nice } = limits
  if (method === 'warm' && (memoryMb ?? cpuSeconds ?? nice) !== undefined)
    throw new InvalidArgument("limits are set when a process starts, a warm one has started: use startMethod 'process'")
  if (method === 'thread' && (cpuSeconds ?? nice) !== undefined)
    throw new InvalidArgument("a thread has no cpuSeconds or nice of its own: use startMethod 'process'")
}

/** What a process with these limits died of, if the signal is that of one of them. */
export function overLimit(
  limits: ActorLimits,
  signal: NodeJS.Signals | null,
  code?: number | null,
): string | undefined {
  const { memoryMb, cpuSeconds } = limits
  if (memoryMb !== undefined && signal === LIMIT_SIGNALS.memoryMb) return `it went over its ${memoryMb} MiB of memory`
  if (cpuSeconds !== undefined && signal === LIMIT_SIGNALS.cpuSeconds)
    return `it went over its ${cpuSeconds} s of processor time`
  if (!hasSignals && code === 1 && (memoryMb ?? cpuSeconds) !== undefined)
    return 'its process exited with code 1, perhaps for exceeding its memory or CPU limit'
  return undefined
}
