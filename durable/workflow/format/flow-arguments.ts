// Checks the arguments of the methods of `flow`. Each function throws InvalidArgument.
import { types } from 'node:util'
import { InvalidArgument, LimitExceeded } from '../../../node/errors/errors.ts'
import * as option from '../../../node/input/option-types.ts'
import { type OptionTypes, readOptions, showGiven } from '../../../node/input/read-options.ts'
import { toDate, toMs } from '../../../node/scopes/times.ts'
import { wallTime } from '../../../node/scopes/clock.ts'
import { count } from '../../kind/option-types.ts'
import { MAX_DELAY_MS } from '../../kind/protocol.ts'
import { checkName } from '../../kind/run-names.ts'
import { longDelay } from '../../kind/workflow-definition.ts'
import type { FlowNurseryOptions, ReceiveOptions } from '../../kind/flow-types.ts'
import { pack, toBytes } from '../../store/format.ts'

/** The encoded value of `flow.show`. Each commit of its run writes it again. @limit Workflows */
const MAX_SHOWN_BYTES = 250_000
/** The names of one `flow.receive`. @limit Workflows */
const MAX_RECEIVED_NAMES = 1_000

export interface NurserySettings {
  readonly atOnce: number
  readonly timeoutMs: number
  readonly first: boolean
  readonly settle: boolean
}

const NURSERY_OPTIONS: OptionTypes<FlowNurseryOptions> = {
  atOnce: count('a whole number from 1'),
  timeoutMs: longDelay,
  first: option.boolean,
  settle: option.boolean,
}

export function readNurseryOptions(given: FlowNurseryOptions): NurserySettings {
  const options = readOptions('flow.nursery', given, NURSERY_OPTIONS)
  const { atOnce = Infinity, timeoutMs = Infinity, first = false, settle = false } = options
  return { atOnce, timeoutMs, first, settle }
}

export function readWhen(given: unknown): number | Date {
  const when = toMs(toDate(given), 'flow.sleep')
  const ms = types.isDate(when) ? when.getTime() - wallTime() : when
  if (typeof ms === 'number' && ms <= MAX_DELAY_MS) return when as number | Date
  throw new InvalidArgument(
    `flow.sleep takes a name, and a Date or milliseconds up to 100 years, got ${showGiven(when)}`,
  )
}

export function readSignalNames(given: unknown): string[] {
  const names: unknown[] = Array.isArray(given) ? given : [given]
  if (names.length === 0 || names.length > MAX_RECEIVED_NAMES)
    throw new InvalidArgument(`flow.receive takes a name, or a list of 1 to ${MAX_RECEIVED_NAMES}, got ${names.length}`)
  return names.map((name) => checkName(name, "a signal's name"))
}

/** `until` is in milliseconds since 1970. */
export function readReceiveOptions(given: ReceiveOptions): { timeoutMs: number; until: number } {
  const { timeoutMs = Infinity, until } = readOptions('flow.receive', given, { timeoutMs: longDelay, until: readDate })
  return { timeoutMs, until: until?.getTime() ?? Infinity }
}

/** @throws LimitExceeded too */
export function encodeShown(value: unknown): Uint8Array {
  const packed = pack(value, 'the value of flow.show')
  if (packed.length <= MAX_SHOWN_BYTES) return toBytes(packed)
  throw new LimitExceeded(
    'MAX_SHOWN_BYTES',
    `the value of flow.show has ${packed.length} bytes, which is over ${MAX_SHOWN_BYTES}: store it elsewhere, and show its name`,
  )
}

function readDate(given: unknown, path: string): Date {
  const date = toDate(given)
  if (types.isDate(date) && date.getTime() - wallTime() <= MAX_DELAY_MS) return date
  throw new InvalidArgument(
    `${path} must be a valid Date up to 100 years from now, as in new Date(flow.now() + 60_000), got ${showGiven(given)}`,
  )
}
