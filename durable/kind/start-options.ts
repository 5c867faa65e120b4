import * as option from '../../node/input/option-types.ts'
import { type Checked, type OptionTypes, readOptions } from '../../node/input/read-options.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import type { StoredCall } from '../store/stored-call.ts'
import { looksLikeTimestamp } from './option-types.ts'
import { MAX_DELAY_MS } from './protocol.ts'
import type { Origin, StartMode } from './run-requests.ts'
import type { SqlTransaction } from './sql-transaction.ts'
import type { RunStartOptions } from './workflow-types.ts'

const START_OPTIONS: OptionTypes<RunStartOptions> = {
  delayMs: option.orDuration(
    option.number(
      'milliseconds from now, up to 100 years, and no timestamp',
      (ms) => ms <= MAX_DELAY_MS && !looksLikeTimestamp(ms, wallTime()),
    ),
  ),
  replace: option.boolean,
  // The code that knows the clients checks it at its first use.
  transaction: (given) => given as SqlTransaction,
}

/** @throws InvalidArgument */
export function readStartOptions(given: RunStartOptions, taker = 'run.with'): Checked<RunStartOptions> {
  return readOptions(taker, given, START_OPTIONS)
}

/** Returns undefined if checked options ask only for a plain start. */
export function modeOf({ delayMs = 0, replace = false }: Checked<RunStartOptions>): StartMode | undefined {
  return delayMs > 0 || replace ? { delayMs: Math.max(0, Math.ceil(delayMs)), replace } : undefined
}

/** The send that starts a run. */
export function startCall(args: readonly unknown[], origin: Origin, mode: StartMode | undefined): StoredCall {
  if (mode === undefined) return { name: '$begin', args: [args, origin], version: 0 }
  return { name: '$beginWith', args: [args, origin, mode], version: 0 }
}
