// Stores a step's result or error, whatever its shape. The entry's `value` holds the data, as a call would send it.
// Its `extras` hold what getters gave, and the names of what is left out. They point into the data by shared references.
import { InvalidArgument, LimitExceeded } from '../../node/errors/errors.ts'
import { isError, isObject } from '../../node/errors/is-error.ts'
import { setOwn } from '../../rpc/codec/set-own.ts'
import { CONVERSIONS, Copier, type Extra, isPlainData } from './result-copier.ts'
import type { Outcome } from './run.ts'

type Stored = Outcome & { extras?: Extra[] }

/** For each restored object, the names of its getters that have values. */
const getterNames = new WeakMap<object, readonly string[]>()
let hasRestoredGetters = false

/** Encodes the fullest form of an outcome that fits. @throws LimitExceeded if its data alone is too large */
export function encodeOutcome(outcome: Outcome, encode: (stored: Stored) => Uint8Array): Uint8Array {
  const [field, value] = 'error' in outcome ? ['error', outcome.error] : ['value', outcome.value]
  try {
    if (isPlainData(value)) return encode(outcome)
  } catch (error) {
    // Any other error is about a part that the copy leaves out.
    if (error instanceof LimitExceeded) throw error
  }
  let failure: unknown
  for (const [data, extras] of formsOf(value, () => failure)) {
    try {
      return encode({ [field]: data, ...(extras.length > 0 && { extras: merge(extras) }) } as Stored)
    } catch (error) {
      failure = error
    }
  }
  throw failure
}

/** Puts the extras back on the decoded objects. No new one is enumerable, so a log, a spread or a call never meets one. */
export function restoreExtras(extras: readonly Extra[], step: string): void {
  for (const [kind, owners, keys, value] of extras) {
    if (kind === 'getter') for (const owner of owners) noteGetters(owner, keys)
    const list =
      kind === 'Headers' || kind === 'URLSearchParams' ? new globalThis[kind](value as [string, string][]) : undefined
    for (const key of list === undefined ? keys : [...keys, Symbol.iterator]) {
      const refuse = (): never => {
        const why = kind === 'method' ? 'it is a function' : String(value)
        throw new InvalidArgument(
          `the step '${step}' has not stored '${String(key)}', because ${why}: use it inside the step, and return the data that you need`,
        )
      }
      let member = kind === 'getter' ? value : refuse
      if (kind === 'conversion')
        member = (...args: unknown[]) => (key === 'toString' && args.length > 0 ? refuse() : value)
      if (list !== undefined) member = (Reflect.get(list, key) as () => unknown).bind(list)
      const get = kind === 'lack' ? refuse : (): unknown => member
      function set(this: object, given: unknown): void {
        setOwn(this, key as string, given)
      }
      for (const owner of owners) {
        // A member of Array or of a registered error works as it is.
        if (isLacking(kind) && key in owner) continue
        // An error's field stays a field, because a log shows no getter's value.
        const isField = kind === 'getter' && Object.hasOwn(owner, key)
        Reflect.defineProperty(owner, key, isField ? { value } : { get, set, configurable: true })
      }
    }
  }
}

/** Turns the restored getters in a value into fields, so that they travel with it to a caller or a child. Returns the value. */
export function withGetterValues<T>(value: T): T {
  const parts = new Set<unknown>(hasRestoredGetters ? [value] : [])
  for (const part of parts) {
    if (!isObject(part) || ArrayBuffer.isView(part) || isError(part)) continue
    for (const key of getterNames.get(part) ?? []) Reflect.defineProperty(part, key, { enumerable: true })
    for (const inner of part instanceof Map ? part.values() : Object.values(part)) if (isObject(inner)) parts.add(inner)
  }
  return value
}

function noteGetters(owner: object, keys: readonly string[]): void {
  hasRestoredGetters = true
  getterNames.set(owner, [...(getterNames.get(owner) ?? []), ...keys])
}

/** Yields ever smaller forms of a value. */
function* formsOf(value: unknown, lastFailure: () => unknown): Generator<[data: unknown, extras: Extra[]]> {
  for (const keepsInternals of [true, false]) {
    const copier = new Copier(keepsInternals)
    const data = copier.copy(value)
    const extras = copier.finish()
    yield [data, extras.flat()]
    yield [data, extras[0]!.map((extra) => (isObject(extra[3]) ? tooLarge(extra) : extra))]
    yield [data, extras[0]!.map(tooLarge)]
    yield [data, []]
  }
  if (lastFailure() instanceof LimitExceeded) return
  const copier = new Copier(false)
  yield [copier.standIn(value as object, 'the result cannot be encoded'), copier.finish().flat()]
}

function isLacking(kind: Extra[0]): boolean {
  return kind === 'method' || kind === 'lack'
}

function tooLarge(extra: Extra): Extra {
  const [kind, owners, keys] = extra
  if (isLacking(kind)) return extra
  return ['lack', owners, keys.filter((key) => !CONVERSIONS.has(key)), 'the result is too large']
}

/** Names what is lacking once for all objects of a class. */
function merge(extras: Extra[]): Extra[] {
  const groups = Map.groupBy(extras, ([kind, , keys, why], at) => (isLacking(kind) ? JSON.stringify([keys, why]) : at))
  return [...groups.values()].map(
    (group) =>
      group[0]!.with(
        1,
        group.flatMap(([, owners]) => owners),
      ) as Extra,
  )
}
