// Stores a step's result or error, whatever its shape. The entry's `value` holds the data, as a call would send it.
// Its `extras` hold what getters gave, and the names of what is left out. They point into the data by shared references.
import { InvalidArgument, LimitExceeded } from '../../../node/errors/errors.ts'
import { isError, isObject } from '../../../node/errors/is-error.ts'
import { setOwn } from '../../../rpc/codec/set-own.ts'
import { markStandIn } from '../../../rpc/codec/stand-ins.ts'
import { findOldClients } from './old-clients.ts'
import {
  Copier,
  type Extra,
  HIDDEN,
  isCollection,
  isPlainData,
  ITERATOR,
  LIKE_CLIENT,
  NO_ITEMS,
  NO_ROOM,
  partsOf,
  UNREAD,
} from './result-copier.ts'
import type { Outcome } from './run.ts'

type Stored = Outcome & { extras?: Extra[] }

/** For each restored object, the names of its getters that have values. */
export const getterNames = new WeakMap<object, readonly string[]>()
/** For each restored model, its `toJSON`. */
const jsonForms = new WeakMap<object, () => unknown>()
/** For each restored object, the members that may be data, but cannot leave the run. */
export const losses = new WeakMap<object, { key: string | symbol; error: () => Error; isNeeded: boolean }[]>()
/** For each restored error, the fields that its `toJSON` has left out. */
export const hiddenNames = new WeakMap<object, readonly string[]>()
/** The restored `Headers` and `URLSearchParams`. */
export const restoredLists = new WeakSet<object>()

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

/** Puts the extras back on the decoded objects. The added properties are not enumerable, so a log, a spread or a call never reads them. */
export function restoreExtras(extras: readonly Extra[], step: string, outcome: unknown): void {
  const oldClients = findOldClients(extras)
  for (const [kind, owners, names, value] of extras) {
    const keys = names.map((name) => (name === ITERATOR && isLacking(kind) ? Symbol.iterator : name))
    const isOld = kind === 'getter' && oldClients.has(value)
    const errorOf = (key: string | symbol): Error => {
      const why = isOld ? LIKE_CLIENT : kind === 'lack' ? String(value) : 'it is a function'
      return new InvalidArgument(
        `the step '${step}' has not ${isOld ? 'passed on' : 'stored'} '${String(key)}', because ${why}: use it inside the step, and return the data that you need`,
      )
    }
    const reason = kind === 'lack' ? value : undefined
    const isNeeded = reason === LIKE_CLIENT || reason === NO_ROOM || reason === NO_ITEMS
    if (reason === HIDDEN) addTo(hiddenNames, owners, names)
    else if (isOld || isNeeded || Object.values<unknown>(UNREAD).includes(reason)) {
      const lost = (keys.length > 0 ? keys : ['toJSON']).map((key) => ({ key, error: () => errorOf(key), isNeeded }))
      addTo(losses, owners.length > 0 ? owners : [...partsOf(outcome)].filter((part) => !isError(part)), lost)
    } else if (kind === 'getter') addTo(getterNames, owners, names)
    if (isNeeded || (kind !== 'lack' && keys.length > 0)) refuseInCalls(owners, step, keys[0])
    const list =
      kind === 'Headers' || kind === 'URLSearchParams' ? new globalThis[kind](value as [string, string][]) : undefined
    if (list !== undefined) restoredLists.add(owners[0]!)
    for (const key of list === undefined ? keys : [...keys, Symbol.iterator]) {
      const refuse = (): never => {
        throw errorOf(key)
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
        if (isLacking(kind) && (key in owner || reason === HIDDEN)) continue
        // An error's field stays a field, because a log shows no getter's value.
        const isField = kind === 'getter' && Object.hasOwn(owner, key)
        Reflect.defineProperty(owner, key, isField ? { value } : { get, set, configurable: true })
      }
    }
  }
  for (const [, [model], , json] of extras.filter(isJson)) jsonForms.set(model!, jsonForm(model!, json))
}

/** A call or a state would get only the fields of such a copy, as it would of the instance. */
function refuseInCalls(owners: readonly object[], step: string, member: string | symbol = 'toJSON'): void {
  const why = `from the step '${step}', and would be sent or stored without members such as ${String(member)}: pass plain data, such as value.toJSON(), String(value) or an object literal`
  for (const owner of owners) if (!isError(owner) && !isCollection(owner)) markStandIn(owner, why)
}

function addTo<T>(lists: WeakMap<object, readonly T[]>, owners: object[], items: T[]): void {
  for (const owner of owners) lists.set(owner, lists.get(owner)?.concat(items) ?? items)
}

export function namesOf(part: object): string[] {
  return [...Object.keys(part), ...(getterNames.get(part) ?? [])]
}

/** Returns a model's `toJSON`. It follows the workflow's changes, except to a member that the stored JSON hides or converts. */
function jsonForm(model: object, json: unknown): () => unknown {
  if (!isObject(json) || Object.getPrototypeOf(json) !== Object.prototype) return () => json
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

/** Yields ever smaller forms of a value. */
function* formsOf(value: unknown, lastFailure: () => unknown): Generator<[data: unknown, extras: Extra[]]> {
  for (const keepsInternals of [true, false]) {
    const copier = new Copier(keepsInternals)
    const data = copier.copy(value)
    const extras = copier.finish()
    yield [data, extras.flat()]
    const needed = extras[0]!.filter((extra) => extra[0] !== 'conversion' || isJson(extra))
    for (const keepsJson of [true, false]) {
      const shrink = (extra: Extra): Extra => (keepsJson && isJson(extra) ? extra : tooLarge(extra))
      yield [data, extras[0]!.map((extra) => (isObject(extra[3]) ? shrink(extra) : extra))]
      yield [data, needed.map(shrink)]
    }
    // Without references, the data has its smallest encoding.
    yield [data, extras.flat().some(isJson) ? [['lack', [], [], NO_ROOM]] : []]
  }
  if (lastFailure() instanceof LimitExceeded) return
  const copier = new Copier(false)
  yield [copier.standIn(value as object, 'the result cannot be encoded'), copier.finish().flat()]
}

function isJson([kind, , [key]]: Extra): boolean {
  return kind === 'conversion' && key === 'toJSON'
}

function isLacking(kind: Extra[0]): boolean {
  return kind === 'method' || kind === 'lack'
}

function tooLarge(extra: Extra): Extra {
  const [kind, owners, keys] = extra
  return isLacking(kind) ? extra : ['lack', owners, kind === 'conversion' ? [] : keys, NO_ROOM]
}

/** Merges the extras of objects that lack the same members, so that a class's names are stored once. */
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
