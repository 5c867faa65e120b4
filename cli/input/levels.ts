import type { LogLevel } from '../../index.ts'

/** Log levels, from most to least verbose. */
export const LEVELS: readonly LogLevel[] = ['trace', 'debug', 'info', 'warn', 'error', 'silent']
