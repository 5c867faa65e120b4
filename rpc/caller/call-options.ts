import * as option from '../../node/input/option-types.ts'
import type { OptionTypes } from '../../node/input/read-options.ts'

export interface CallOptions {
  /** Cancels the calls made with it; they reject with its reason. */
  readonly signal?: AbortSignal
  /** Milliseconds for each call, streams included, until it rejects with DeadlineExceeded; default none. */
  readonly timeout?: number
  /**
   * Says that the called functions may run more than once for one call: a call whose connection is lost is then sent
   * again, 3 times in all, within its scope and time. Without it a call is never sent twice. For calls that give one
   * value and take no streams.
   */
  readonly retry?: 'idempotent'
}

const timeoutType = option.milliseconds(0)

export const CALL_OPTIONS: OptionTypes<CallOptions> = {
  signal: option.signal,
  // Released programs may pass a numeric string here.
  timeout: (value, path) => timeoutType(typeof value === 'string' && Number(value) > 0 ? Number(value) : value, path),
  retry: option.oneOf(['idempotent']),
}
