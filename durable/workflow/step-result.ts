// Stores a step's result or error, whatever its shape. The entry's `value` holds the data, as a call would send it.
// Its `extras` hold what getters gave, and the names of what is left out. They point into the data by shared references.
import { InvalidArgument, LimitExceeded } from '../../node/errors/errors.ts'
import { isError, isObject } from '../../node/errors/is-error.ts'
import { setOwn } from '../../rpc/codec/set-own.ts'
import { describeUnsupported } from '../../rpc/codec/unsupported-values.ts'
import { CONVERSIONS, ownObjects } from './is-client.ts'
import { Copier, emptyLike, type Extra, isLeaf, isPlainData } from './result-copier.ts'
import type { Outcome } from './run.ts'

type Stored = Outcome & { extras?: Extra[] }

/** For each restored object, the names of its getters that have values. */
const getterNames = new WeakMap<object, readonly string[]>()
/** For each restored model, its `toJSON`. */
const jsonForms = new WeakMap<object, () => object>()
let hasRestored = false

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
  hasRestored ||= extras.length > 0
  const oldClients = findOldClients(extras)
  for (const [kind, owners, keys, value] of extras) {
    if (kind === 'getter' && !oldClients.has(value))
      for (const owner of owners) getterNames.set(owner, [...(getterNames.get(owner) ?? []), ...keys])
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
        member = (...args: unknown[]) =>
          key === 'toString' && args.length > 0 ? refuse() : isObject(value) ? jsonForms.get(owners[0]!)!() : value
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
  for (const [, [model], , json] of extras.filter(isJson)) jsonForms.set(model!, jsonForm(model!, json as object))
}

/**
 * Returns a value as it leaves its run, for a caller or an operator. A restored model is replaced by its JSON. Any other
 * restored object has its getters as fields.
 */
export function toSend<T>(value: T): T {
  return withGetters(value, (part) => jsonForms.get(part)?.() ?? part)
}

/** Like {@link toSend}, for a child or the next round. Their code expects a model's own fields and types. */
export function toArguments<T>(value: T): T {
  return withGetters(value, (part) => part)
}

function withGetters<T>(value: T, formOf: (part: object) => object): T {
  if (!hasRestored || !partsOf(value).some((part) => getterNames.has(part) || jsonForms.has(part))) return value
  const copies = new Map<object, [source: object, copy: object]>()
  function copyOf(part: unknown): unknown {
    if (!isContainer(part)) return part
    if (!copies.has(part)) {
      const source = formOf(part)
      if (!isContainer(source)) return source
      copies.set(part, [source, emptyLike(source)])
    }
    return copies.get(part)![1]
  }
  const root = copyOf(value) as T
  for (const [source, copy] of copies.values()) {
    if (copy instanceof Map) for (const [key, item] of source as typeof copy) copy.set(copyOf(key), copyOf(item))
    if (copy instanceof Set) for (const item of source as typeof copy) copy.add(copyOf(item))
    for (const key of namesOf(source)) setOwn(copy, key, copyOf(Reflect.get(source, key)))
  }
  return root
}

/** Yields each container in a value or an error once, before its content is read. */
export function* partsOf(value: unknown): Generator<object> {
  const parts = new Set([value])
  for (const part of parts) {
    if (isError(part)) for (const field of ownObjects(part)) parts.add(field)
    if (!isContainer(part)) continue
    yield part
    const items: Iterable<unknown> = part instanceof Map || part instanceof Set ? part.values() : Object.values(part)
    for (const item of items) if (isObject(item)) parts.add(item)
  }
}

/** The codec sends or refuses anything else as it is. */
function isContainer(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false
  return describeUnsupported(value) === undefined && !isError(value) && !isLeaf(value)
}

function namesOf(part: object): string[] {
  return [...Object.keys(part), ...(getterNames.get(part) ?? [])]
}

/** Returns a model's `toJSON`. It follows the workflow's changes, except to a member that the stored JSON hides or converts. */
function jsonForm(model: object, json: object): () => object {
  if (Object.getPrototypeOf(json) !== Object.prototype) return () => json
  const stored = new Set(namesOf(model))
  const isShared = (key: string): boolean => key in json && Object.is(Reflect.get(json, key), Reflect.get(model, key))
  const shared = new Set(stored.values().filter(isShared))
  return () => {
    const form = { ...json }
    const names = new Set(namesOf(model))
    for (const key of shared.difference(names)) Reflect.deleteProperty(form, key)
    for (const key of names) if (shared.has(key) || !stored.has(key)) setOwn(form, key, Reflect.get(model, key))
    return form
  }
}

/** Release 0.6.0 followed getters into clients. A replay may still read those, but they do not leave the run. */
function findOldClients(extras: readonly Extra[]): Set<unknown> {
  const ownersOf = (isWanted: (extra: Extra) => boolean): Set<unknown> =>
    new Set(extras.filter(isWanted).flatMap(([, owners]) => owners))
  const withMethods = ownersOf(([kind, , , value]) => kind === 'method' && value === undefined)
  const withConversions = ownersOf(([kind]) => kind === 'conversion')
  return new Set(
    withMethods
      .difference(withConversions)
      .values()
      .filter((owner) => !Array.isArray(owner)),
  )
}

/** Yields ever smaller forms of a value. */
function* formsOf(value: unknown, lastFailure: () => unknown): Generator<[data: unknown, extras: Extra[]]> {
  for (const keepsInternals of [true, false]) {
    const copier = new Copier(keepsInternals)
    const data = copier.copy(value)
    const extras = copier.finish()
    yield [data, extras.flat()]
    for (const keepsJson of [true, false]) {
      const shrink = (extra: Extra): Extra => (keepsJson && isJson(extra) ? extra : tooLarge(extra))
      yield [data, extras[0]!.map((extra) => (isObject(extra[3]) ? shrink(extra) : extra))]
      yield [data, extras[0]!.map(shrink)]
    }
    yield [data, []]
  }
  if (lastFailure() instanceof LimitExceeded) return
  const copier = new Copier(false)
  yield [copier.standIn(value as object, 'the result cannot be encoded'), copier.finish().flat()]
}

function isJson([kind, , , value]: Extra): boolean {
  return kind === 'conversion' && isObject(value)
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
