import * as option from '../../node/input/option-types.ts'
import type { OptionType } from '../../node/input/read-options.ts'

/** How an actor is started: in a new process, a pre-booted (warm) process, or a worker thread of this process. */
export type StartMethod = (typeof START_METHODS)[number]
const START_METHODS = ['process', 'warm', 'thread'] as const

export const startMethodType: OptionType<StartMethod> = option.oneOf(START_METHODS)
