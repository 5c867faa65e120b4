import * as option from '../../node/input/option-types.ts'
import type { OptionType } from '../../node/input/read-options.ts'

/**
 * How an actor is started: in a new process, a pre-booted (warm) process, or a worker thread of this process.
 *
 * A thread is less isolated than a process:
 *
 * - It receives no signals.
 * - It dies with its process, for example when native code crashes in another thread.
 * - It cannot be terminated during a synchronous native call such as `spawnSync`, so its nursery waits for that call.
 */
export type StartMethod = (typeof START_METHODS)[number]
const START_METHODS = ['process', 'warm', 'thread'] as const

export const startMethodType: OptionType<StartMethod> = option.oneOf(START_METHODS)
