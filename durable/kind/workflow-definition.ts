// A declared workflow: its function and its checked options.
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { type OptionType, readOptions } from '../../node/input/read-options.ts'
import { schemasType } from '../../rpc/functions/check-arguments.ts'
import { count, synchronous } from './option-types.ts'
import { MAX_DELAY_MS } from './protocol.ts'
import type { Flow, WorkflowChanges, WorkflowLimits, WorkflowOptions } from './workflow-types.ts'

/** The default `keepMs`. @limit Option */
const KEEP_MS = 7 * 24 * 60 * 60 * 1_000
/** The largest `limits.atOnce`, and its default. @limit Option */
export const MAX_SLOTS = 10_000

export interface Definition extends Pick<WorkflowOptions, 'args' | 'limits' | 'allow' | 'view'> {
  readonly fn: (flow: Flow, ...args: unknown[]) => unknown
  readonly keepMs: number
  readonly added: ReadonlyMap<string, unknown>
  readonly removed: ReadonlySet<string>
}

const LIMITS = option.nested<WorkflowLimits>({
  by: synchronous("read the tenant from the run's arguments"),
  atOnce: option.integer(1, MAX_SLOTS),
  perMinute: count('a whole number from 1'),
})
const CHANGES = option.nested<WorkflowChanges>({ added: option.record, removed: option.list(option.string()) })

/** Milliseconds up to 100 years, or `Infinity`. */
export const longDelay: OptionType<number> = (given, path) =>
  given === Infinity ? given : option.milliseconds(0, MAX_DELAY_MS)(given, path)

/** @throws InvalidArgument */
export function define(fn: Definition['fn'], given: WorkflowOptions): Definition {
  const forUsers = synchronous('decide on the key, the state and the arguments, or in authenticate')
  const options = readOptions<WorkflowOptions>('workflow', given, {
    args: schemasType,
    limits: LIMITS,
    changes: CHANGES,
    keepMs: longDelay,
    allow: forUsers,
    view: forUsers,
  })
  const { args, limits, allow, view, keepMs = KEEP_MS, changes: { added = {}, removed = [] } = {} } = options
  if (limits !== undefined && (limits.atOnce ?? limits.perMinute) === undefined)
    throw new InvalidArgument("limits needs 'atOnce' or 'perMinute', as in { atOnce: 3 }")
  return { fn, args, limits, allow, view, keepMs, added: new Map(Object.entries(added)), removed: new Set(removed) }
}
