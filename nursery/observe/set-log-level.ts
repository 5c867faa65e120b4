import * as option from '../../node/input/option-types.ts'
import { readOptions, type OptionTypes } from '../../node/input/read-options.ts'
import { checkLogLevel, type LogLevel, MAX_LEVEL_MS } from '../../node/actor/log.ts'
import { builtinId } from '../../rpc/functions/builtins.ts'
import type { Portal } from '../../rpc/caller/portal.ts'

export interface LogLevelOptions {
  /** Milliseconds after which the level of before is in force again, 1 to 86,400,000; default it stays. */
  readonly forMs?: number
}

export const LOG_LEVEL_OPTIONS: OptionTypes<LogLevelOptions> = { forMs: option.integer(1, MAX_LEVEL_MS) }

/**
 * Changes from which level on an actor, and all below it, write log lines. The actor tells its mesh who did so.
 *
 * @param actor also one that this process is itself, by a portal to it
 * @throws InvalidArgument on an unknown level, or another time
 * @throws ActorDied when nobody answers there
 * @example
 * ```ts
 * await setLogLevel(await waitForActor('gretchen'), 'debug', { forMs: 60_000 })
 * ```
 */
export async function setLogLevel(actor: Portal, level: LogLevel, options: LogLevelOptions = {}): Promise<void> {
  const { forMs } = readOptions('setLogLevel', options, LOG_LEVEL_OPTIONS)
  checkLogLevel(level)
  await actor.call(builtinId('setLogLevel'), level, forMs)
}
