import * as option from '../../node/input/option-types.ts'
import { readOptions, type OptionTypes } from '../../node/input/read-options.ts'
import type { Milliseconds } from '../../node/scopes/times.ts'
import { checkLogLevel, type LogLevel, MAX_LEVEL_MS } from '../../node/actor/log.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { SET_LOG_LEVEL } from '../../nursery/events/builtins.ts'
import type { Portal } from '../../rpc/caller/portal.ts'

/** Options for `setLogLevel`. */
export interface LogLevelOptions {
  /** Milliseconds until the previous level is restored, 1 to 86,400,000. Default: never. */
  readonly forMs?: Milliseconds
}

export const LOG_LEVEL_OPTIONS: OptionTypes<LogLevelOptions> = {
  forMs: option.orDuration(option.integer(1, MAX_LEVEL_MS)),
}

/**
 * Sets the log level of an actor and its descendants. The actor records the requester in an audit event.
 *
 * @param actor a portal to any actor, including the current one
 * @throws InvalidArgument if `level` or `forMs` is invalid
 * @throws ActorDied if the actor cannot be reached
 * @example
 * ```ts
 * await setLogLevel(await waitForActor('gretchen'), 'debug', { forMs: 60_000 })
 * ```
 */
export async function setLogLevel(actor: Portal, level: LogLevel, options: LogLevelOptions = {}): Promise<void> {
  const { forMs } = readOptions('setLogLevel', options, LOG_LEVEL_OPTIONS)
  checkLogLevel(level)
  await ask(actor, SET_LOG_LEVEL, level, forMs)
}
