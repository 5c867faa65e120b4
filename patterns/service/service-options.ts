import { FIND_OPTIONS, type FindOptions } from '../../discovery/lookup/selection.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { type OptionTypes, showGiven } from '../../node/input/read-options.ts'
import type { Milliseconds } from '../../node/scopes/times.ts'
import { CALL_OPTIONS, type CallOptions } from '../../rpc/caller/call-options.ts'

/** Default `waitMs`. @limit Option */
export const MEMBER_WAIT_MS = 10_000

/**
 * Options for `service` and its `with`. `timeoutMs` includes the wait for a replica, and `retry` prefers another
 * replica.
 */
export interface ServiceOptions extends CallOptions, FindOptions {
  /**
   * Sends calls with equal keys to the same replica, from every caller. Keys are compared as text. This is affinity,
   * not exclusivity: while replicas change, two of them may serve one key. Default: none, so each call goes to the less
   * loaded of two replicas.
   */
  readonly key?: string | number | bigint
  /** Milliseconds, 0 to 2^31-1, that a call waits while no replica can take it. Default 10,000. */
  readonly waitMs?: Milliseconds
}

export const SERVICE_OPTIONS: OptionTypes<ServiceOptions> = {
  key: (value, path) => {
    if (typeof value === 'string' || typeof value === 'number' || typeof value === 'bigint') return value
    throw new InvalidArgument(`${path} must be a string, a number or a bigint, got ${showGiven(value)}`)
  },
  ...FIND_OPTIONS,
  waitMs: option.milliseconds(0),
  ...CALL_OPTIONS,
}
