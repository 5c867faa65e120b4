// Checks of options that entities and workflows share.
import { types } from 'node:util'
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import type { OptionType, OptionTypes } from '../../node/input/read-options.ts'
import { IDEMPOTENT_MS, MAX_DELAY_MS } from './protocol.ts'
import type { StepRetry } from './workflow-types.ts'

export const count = (expected: string): OptionType<number> =>
  option.number(expected, (value) => value >= 1 && value === Math.floor(value))
const constantDelay = option.milliseconds(0, MAX_DELAY_MS)

export const RETRY_TYPES: OptionTypes<StepRetry> = {
  attempts: count('a whole number from 1, which includes the first attempt'),
  timeoutMs: option.milliseconds(1, IDEMPOTENT_MS),
  delayMs: (given, path) =>
    typeof given === 'function'
      ? synchronous('read what it needs from the error')(given, path)
      : constantDelay(given, path),
}

export function synchronous(
  cure: string,
): <F extends (...args: never[]) => unknown>(given: unknown, path: string) => F {
  return (given, path) => {
    if (types.isAsyncFunction(given)) throw new InvalidArgument(`${path} cannot be async: ${cure}`)
    return option.callback(given, path)
  }
}
