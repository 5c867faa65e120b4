// Takes any value apart into the data that a call could send, and extras for the rest. step-result.ts stores both.
import { EventEmitter } from 'node:events'
import { types } from 'node:util'
import { isError, isObject } from '../../../node/errors/is-error.ts'
import { setOwn } from '../../../rpc/codec/set-own.ts'
import { isTemporal } from '../../../rpc/codec/temporal.ts'
import { MAX_TREE_DEPTH, MAX_VALUE_DEPTH, transferable } from '../../../rpc/codec/transferable.ts'
import { describeUnsupported } from '../../../rpc/codec/unsupported-values.ts'
import {
  CONVERSIONS,
  hasClientParts,
  hasTag,
  isImplicit,
  isInstance,
  isOfTransport,
  isResponseStream,
  isService,
  isValueObject,
  membersOf,
  ownObjects,
} from './is-client.ts'

/** Getters can make new objects for ever, so only this many in a row are followed. */
const GETTER_LEVELS = 3
/** More objects or getters than this hardly fit into an entry, so a walk ends there. */
const MAX_PARTS = 200_000
/** Where libraries keep settings. Those can be plain data, which no shape tells from a result's own. */
const INTERNAL = /^_|^(config|options|req|request|client|agent|connection)$/
const CREDENTIAL = /^_?(api_?key|auth_?token|authorization|authenticator)$/i
const OF_CLIENT = 'it belongs to a stream, a client or other internals'
/** Stored reasons for leaving a member out. Such a member may be data, so its object cannot leave the run without it. */
export const LIKE_CLIENT = 'it has methods and no toJSON, and so may be a client with secrets'
export const NO_ROOM = 'the result would be too large'
export const NO_ITEMS = 'its items are not in an array, a Set or a Map'
/** A stored format. It stands for `Symbol.iterator` among keys. `for await` falls back on that, too. */
export const ITERATOR = 'Symbol.iterator'
/** More stored reasons. Most code never uses such a member, so its object leaves the run with an error in the member's place. */
export const UNREAD = {
  stream: 'it is a stream or an emitter',
  promise: 'it is a promise',
  getter: 'the result has too many getters',
} as const
/** A stored format. It marks the fields of an error that stay in the run, but that users do not get. */
export const HIDDEN = 'its toJSON hides it'
/** The codec restores these fields of an error. */
const ERROR_FIELDS = /^(name|message|stack|code|errors?|suppressed)$/
/** These are rebuilt from their entries, so their methods work. */
const LISTS = ['Headers', 'URLSearchParams'] as const

/**
 * A stored format. `value` is what a getter or a conversion gave, why something is lacking, or a list's entries. For methods
 * it is true, or missing in an entry that may hold clients: see old-clients.ts. A lack without keys is that of `toJSON`, and one
 * without owners is that of every object in the outcome.
 */
export type Extra = [
  kind: 'getter' | 'conversion' | 'method' | 'lack' | (typeof LISTS)[number],
  owners: object[],
  keys: string[],
  value?: unknown,
]

/** An object, and the place where the copier has found it. */
interface Member {
  readonly key: string
  /** The key, or empty if that says nothing about the object. */
  readonly name: string
  readonly value: object
  readonly holder: object | undefined
  /** Whether it would be stored as an extra, and not as a field. */
  readonly isExtra: boolean
}

type Guess = 'data' | 'client' | 'maybeClient'

const REASON_OF_GUESS: Readonly<Record<Guess, string | undefined>> = {
  data: undefined,
  client: OF_CLIENT,
  maybeClient: LIKE_CLIENT,
}

export class Copier {
  readonly #keepsInternals: boolean
  readonly #copies = new Map<unknown, object>()
  /** The classes of the copied objects. */
  readonly #prototypes = new Set<unknown>()
  /** What `toJSON` gave, for each model. A model is an object whose JSON is an object or a list. */
  readonly #jsons = new Map<object, Record<string, unknown>>()
  /** By the number of getters that lead to their owner. */
  readonly #extras: Extra[][] = [[]]
  #unfilled: [source: object, copy: object][] = []
  #reads = 0

  constructor(keepsInternals: boolean) {
    this.#keepsInternals = keepsInternals
  }

  /** Returns the copy of a value, which `finish` fills. */
  copy(value: unknown): unknown {
    if (typeof value === 'function' || typeof value === 'symbol') return undefined
    const why = this.#whyLeftOut('', value)
    return why === undefined ? this.#add(value) : this.standIn(value as object, why)
  }

  /** Like `copy`, for a value that need not be left out. */
  #add(value: unknown): unknown {
    if (!isObject(value) || isLeaf(value)) return value
    if (this.#copies.has(value)) return this.#copies.get(value)
    const copy = isError(value) ? value : emptyLike(value)
    if (isInstance(value)) this.#prototypes.add(Object.getPrototypeOf(value))
    this.#copies.set(value, copy)
    this.#unfilled.push([value, copy])
    return copy
  }

  /** Returns an empty object that lacks each public member of `source`. */
  standIn(source: object, why: string): object {
    const copy = {}
    const names = attempt(() => [...membersOf(source).keys()]) ?? []
    const keys = types.isPromise(source) ? ['then'] : names.filter((key) => key[0] !== '_' && !CONVERSIONS.has(key))
    this.#extras.at(-1)!.push(['lack', [copy], keys, why])
    if (attempt(() => isIterable(source))) this.#extras.at(-1)!.push(['lack', [copy], [ITERATOR], NO_ITEMS])
    return copy
  }

  /** Copies all data of a level before it runs the getters, which may change that data. */
  finish(): Extra[][] {
    while (this.#unfilled.length > 0) {
      const level = this.#unfilled
      const extras = this.#extras.at(-1)!
      for (const [source, copy] of level) if (source !== copy) attempt(() => this.#fill(source, copy, extras))
      this.#unfilled = []
      this.#extras.push([])
      for (const [source, copy] of level) attempt(() => this.#addMembers(source, copy, extras))
    }
    return this.#extras
  }

  #fill(source: object, copy: object, extras: Extra[]): void {
    if (isResponseStream(source)) return
    if (types.isMap(source))
      Map.prototype.forEach.call(source, (item, key) => (copy as typeof source).set(this.copy(key), this.copy(item)))
    if (types.isSet(source)) Set.prototype.forEach.call(source, (item) => (copy as typeof source).add(this.copy(item)))
    attempt(() => this.#readJson(source))
    for (const key of Object.keys(source)) {
      const { value, failure } = this.#read(
        source,
        key,
        lookupGetter.call(source, key) !== undefined || types.isProxy(source),
      )
      const isItem = Array.isArray(source) && /^\d+$/.test(key)
      const why = isItem ? undefined : (failure ?? this.#whyLeftOut(key, value, source))
      if (why === undefined) setOwn(copy, key, isItem ? this.copy(value) : this.#add(value))
      else if (typeof value !== 'function' && !isImplicit(key) && !CONVERSIONS.has(key))
        extras.push(['lack', [copy], [key], why])
    }
  }

  /** The JSON shares each part that equals the model's own, so that it follows a change which the workflow makes. */
  #readJson(source: object): void {
    const { toJSON } = source as { toJSON?: unknown }
    if (typeof toJSON !== 'function' || isCollection(source) || this.#isSpent()) return
    const given: unknown = toJSON.call(source)
    if (!isObject(given) || given === source || isLeaf(given)) return
    if (isInstance(given) && ((isService(given) && !isValueObject(given)) || isInternal('toJSON', given))) return
    const json = (types.isMap(given) || types.isSet(given) ? given : Object.assign(emptyLike(given), given)) as Record<
      string,
      unknown
    >
    for (const [key, part] of Object.entries(json)) {
      const own = isObject(part) ? this.#read(source, key, true).value : undefined
      if (isObject(own) && (own === part || attempt(() => JSON.stringify(own) === JSON.stringify(part)) === true))
        setOwn(json, key, own)
    }
    this.#jsons.set(source, json)
    this.#add(json)
  }

  /** Records what the codec would drop: getters, methods, hidden fields, and an error's fields that are not plain data. */
  #addMembers(source: object, copy: object, extras: Extra[]): void {
    const methods: string[] = []
    const isResponse = isResponseStream(source)
    const list = LISTS.find((name) => hasTag(source, name))
    for (const [key, { value, enumerable, ...accessors }] of membersOf(source)) {
      const isField = enumerable === true && Object.hasOwn(source, key)
      const isGetter = 'get' in accessors
      if (source === copy) {
        const isLost = isGetter ? !isField && !ERROR_FIELDS.test(key) : losesInError(key, value, isField)
        if (!isLost || CONVERSIONS.has(key)) continue
        for (const part of sentParts(value).filter(isInstance)) this.#prototypes.add(Object.getPrototypeOf(part))
        extras.push(this.#getter(source, copy, key, !hasModel(value)))
      } else if (isResponse && (typeof value !== 'function' || CONVERSIONS.has(key))) {
        // As getters, they give way if the body is too large to store.
        if (key[0] !== '_' && !CONVERSIONS.has(key)) extras.push(this.#getter(source, copy, key))
      } else if (CONVERSIONS.has(key) && !Object.hasOwn(copy, key)) extras.push(...this.#conversion(source, copy, key))
      else if (key[0] === '_' && !isGetter) continue
      else if (typeof value === 'function') methods.push(key)
      else if (isField || Object.hasOwn(copy, key)) continue
      else if (isGetter || !Object.hasOwn(source, key)) extras.push(this.#getter(source, copy, key))
      else extras.push(['lack', [copy], [key], 'it is not enumerable'])
    }
    if (list === undefined && isIterable(source) && !isCollection(copy)) extras.push(this.#items(source, copy))
    if (list !== undefined) extras.push([list, [copy], methods, [...(source as Headers)]])
    else if (methods.length > 0) extras.push(['method', [copy], methods, true])
    if (isError(source) && 'toJSON' in source) extras.push(['lack', [copy], hiddenFields(source), HIDDEN])
  }

  /** Makes a loop over the copy throw. An iterable with data of its own, such as a page of results, may still leave its run. */
  #items(source: object, copy: object): Extra {
    const hasData =
      'toJSON' in source || isResponseStream(source) || (!('next' in source) && Object.keys(copy).length > 0)
    return hasData ? ['method', [copy], [ITERATOR], true] : ['lack', [copy], [ITERATOR], NO_ITEMS]
  }

  #getter(source: object, copy: object, key: string, isExtra = true): Extra {
    const { value, failure } = this.#read(source, key, isExtra)
    const why =
      failure ?? (this.#isKeptOutside(source, key, value) ? OF_CLIENT : this.#whyLeftOut(key, value, source, isExtra))
    if (why === undefined) return ['getter', [copy], [key], this.#add(value)]
    // Handlers test for such fields, as in `if (error.request)`.
    if (isError(source) && isObject(value)) return ['getter', [copy], [key], this.standIn(value, why)]
    return ['lack', [copy], [key], why]
  }

  /** Whether a member is no data of a response, or an object that a model neither has in its JSON or fields nor computes. */
  #isKeptOutside(source: object, key: string, value: unknown): boolean {
    if (isResponseStream(source)) return isOfTransport(key, value) || !isPlainData(value)
    if (!this.#isBesideJson(source, key, value) || !isObject(value) || isLeaf(value) || this.#copies.has(value))
      return false
    return !types.isPromise(value) && this.#read(source, key, true).value === value
  }

  #isBesideJson(source: object, key: string, value: unknown): boolean {
    const json = this.#jsons.get(source)
    return json !== undefined && json[key] !== value
  }

  /** Keeps a model's JSON, and the text of a Decimal and its like. */
  #conversion(source: object, copy: object, key: string): Extra[] {
    if (key === 'toJSON' && this.#jsons.has(source))
      return [['conversion', [copy], [key], this.#add(this.#jsons.get(source))]]
    if (this.#isSpent()) return []
    const given = attempt(() => [(source as Record<string, () => unknown>)[key]!()])
    const value = given?.[0]
    if (given === undefined || typeof value === 'symbol') return []
    if (!isObject(value) || (key === 'toJSON' && isLeaf(value))) return [['conversion', [copy], [key], value]]
    const why = this.#whyLeftOut(key, value, source, true)
    if (key !== 'toJSON' || value === source) return []
    if (why !== undefined) return [['lack', [copy], [], LIKE_CLIENT]]
    const isSameList = Array.isArray(source) && attempt(() => JSON.stringify([...source]) === JSON.stringify(value))
    return isSameList === true ? [] : [['conversion', [copy], [key], this.#add(value)]]
  }

  #read(source: object, key: string, runsCode: boolean): { value?: unknown; failure?: string } {
    if (runsCode && (this.#isSpent() || this.#extras.length > GETTER_LEVELS + 1)) return { failure: UNREAD.getter }
    return attempt(() => ({ value: Reflect.get(source, key) as unknown })) ?? { failure: 'its getter has thrown' }
  }

  #isSpent(): boolean {
    this.#reads += 1
    return this.#reads > MAX_PARTS
  }

  /** Why a value is not stored, or undefined if it is. */
  #whyLeftOut(key: string, value: unknown, holder?: object, isExtra = false): string | undefined {
    if (typeof value === 'function' || typeof value === 'symbol') return `it is a ${typeof value}`
    const name = this.#nameToJudge(key, value, holder)
    if (isExtra && CREDENTIAL.test(name)) return 'it may be a secret'
    if (!isObject(value) || isLeaf(value) || this.#copies.has(value)) return undefined
    if (types.isPromise(value)) {
      // Nobody can await it any more, and its rejection would end the process.
      attempt(() => void Promise.prototype.then.call(value, undefined, () => {}))
      return UNREAD.promise
    }
    return this.#whyObjectLeftOut({ key, name, value, holder, isExtra })
  }

  /** A model's JSON names its data, as with the `_id` of Mongoose. So such a key says nothing, and counts as empty. */
  #nameToJudge(key: string, value: unknown, holder: object | undefined): string {
    const isInJson = holder !== undefined && this.#jsons.has(holder) && !this.#isBesideJson(holder, key, value)
    return isInJson ? '' : key
  }

  /** Leaves out clients and internals. An object that throws when it is examined counts as both. */
  #whyObjectLeftOut(member: Member): string | undefined {
    const { name, value, isExtra } = member
    const hasInternalName = INTERNAL.test(name)
    if (!hasInternalName && attempt(() => isResponseStream(value)) === true) return undefined
    const isOfInternals = attempt(() => isInternal(name, value)) ?? true
    const guess = attempt(() => this.#guess(member)) ?? 'client'
    if (!isOfInternals) return REASON_OF_GUESS[guess]
    // Programs rely on the internals in a field that a call could send whole.
    if (guess === 'data' && !isExtra && this.#keepsInternals && isWhole(value)) return undefined
    return !hasInternalName && attempt(() => isStream(value)) === true ? UNREAD.stream : OF_CLIENT
  }

  /** Tells data from a client. Data can have methods too, so the path from the result to the object decides. */
  #guess({ key, value, holder }: Member): Guess {
    // Its headers and its URL are those of the caller.
    if (hasTag(value, 'Request')) return 'client'
    if (!isService(value)) return 'data'
    if (holder !== undefined && this.#isBesideJson(holder, key, value) && Object.hasOwn(holder, key)) return 'client'
    if (isValueObject(value)) return 'data'
    if (isError(holder)) return guessInError(holder, key, value)
    const isBehindGetter = this.#extras.length > 1
    if (isBehindGetter) return this.#prototypes.has(Object.getPrototypeOf(value)) ? 'data' : 'maybeClient'
    return guessInField(holder, value)
  }
}

function guessInError(error: Error, key: string, value: object): Guess {
  if (!isInstance(value)) return 'data'
  return Object.hasOwn(error, key) && isWhole(value) ? 'data' : 'client'
}

function guessInField(holder: object | undefined, value: object): Guess {
  if (!isInstance(value) || isWhole(value)) return 'data'
  if (hasClientParts(value)) return 'client'
  return holder !== undefined && isInstance(holder) ? 'maybeClient' : 'data'
}

function isIterable(value: object): boolean {
  return Symbol.iterator in value || Symbol.asyncIterator in value
}

function isStream(value: object): boolean {
  return value instanceof EventEmitter || value instanceof ReadableStream
}

/** The fields that an error's own `toJSON` leaves out. That JSON itself is never used, because it can have a client's settings. */
export function hiddenFields(error: Error): string[] {
  const json: unknown = 'toJSON' in error && attempt(() => (error.toJSON as () => unknown)())
  if (json === false || json === error) return []
  const shown = new Set(partsOf(json).flatMap((part) => Object.keys(part)))
  return Object.getOwnPropertyNames(error).filter((key) => !shown.has(key) && !/^(name|message|stack|code)$/.test(key))
}

function isInternal(key: string, value: object): boolean {
  const keys = Object.keys(value)
  if (INTERNAL.test(key) || ArrayBuffer.isView(value) || isStream(value)) return true
  return key !== '' && Object.getPrototypeOf(value) !== Object.prototype && keys.some((name) => CREDENTIAL.test(name))
}

/** Whether the codec would drop this member of an error, or getters or a `toJSON` inside it. */
function losesInError(key: string, value: unknown, isField: boolean): boolean {
  if (ERROR_FIELDS.test(key)) return hasModel(value)
  if (!isField && key !== 'cause') return isResponseStream(value)
  if (!isWhole(value) || hasModel(value)) return true
  return !isError(value) && !isPlainData(value) && !isInternal(key, value as object)
}

/** Whether the codec would send fields that a `toJSON` may hide. */
function hasModel(value: unknown): boolean {
  return sentParts(value).some((part) => !isError(part) && 'toJSON' in part && Object.keys(part).length > 0)
}

/** The parts of an error's field that the codec sends. */
function sentParts(field: unknown): object[] {
  const isSent = (one: unknown): boolean => isWhole(one, 0)
  return attempt(() => [...partsOf([field].flat().filter(isSent), isSent)]) ?? []
}

/** Whether the codec takes a value's fields, and drops no field of an error or its causes. */
function isWhole(value: unknown, levels: number = GETTER_LEVELS): boolean {
  const parts = (): unknown[] => (isError(value) && levels > 0 ? [value.cause, ...Object.values(value)] : [])
  return (
    attempt(
      () =>
        transferable([value], '', MAX_VALUE_DEPTH, 'flatten') !== undefined &&
        parts().every((part) => isWhole(part, levels - 1)),
    ) === true
  )
}

/** Unlike `getOwnPropertyDescriptor`, this allocates nothing. */
const lookupGetter = Reflect.get(Object.prototype, '__lookupGetter__') as (this: object, key: string) => unknown

/** Whether a value has no class, getter or hidden field. It runs no getter, and leaves functions for the codec to refuse. */
export function isPlainData(value: unknown, levels: number = MAX_TREE_DEPTH, budget = { parts: MAX_PARTS }): boolean {
  if (typeof value !== 'object' || value === null) return true
  budget.parts -= 1
  if (levels === 0 || budget.parts < 0 || types.isProxy(value)) return false
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype === Object.prototype || prototype === null) {
    let count = 0
    for (const key in value) {
      if (lookupGetter.call(value, key) !== undefined || !isPlainData(value[key as never], levels - 1, budget))
        return false
      count += 1
    }
    return count === Object.getOwnPropertyNames(value).length && !(Symbol.iterator in value)
  }
  if (prototype === Date.prototype) return true
  if (prototype === Array.prototype) return (value as unknown[]).every((item) => isPlainData(item, levels - 1, budget))
  const hasEntries = prototype === Map.prototype || prototype === Set.prototype
  return hasEntries ? isPlainData([...(value as Set<unknown>)], levels, budget) : isLeaf(value)
}

/** Yields each container and error in a value once, before its content is read. */
export function* partsOf(value: unknown, followsInError: (field: object) => boolean = () => true): Generator<object> {
  const parts = new Set([value])
  for (const part of parts) {
    if (!isContainer(part)) continue
    yield part
    const items: Iterable<unknown> =
      part instanceof Map || part instanceof Set
        ? part.values()
        : isError(part)
          ? ownObjects(part).filter(followsInError)
          : Object.values(part)
    for (const item of items) if (isObject(item)) parts.add(item)
  }
}

/** Whether a value has parts to walk. The codec sends or refuses any other value as a whole. */
export function isContainer(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false
  return describeUnsupported(value) === undefined && !isLeaf(value)
}

function isLeaf(value: object): boolean {
  if (types.isProxy(value)) return false
  if (types.isDate(value) || types.isRegExp(value) || isTemporal(value)) return true
  if (ArrayBuffer.isView(value) || types.isAnyArrayBuffer(value)) return describeUnsupported(value) === undefined
  return types.isBoxedPrimitive(value) ? !types.isSymbolObject(value) : value instanceof URL
}

export function isCollection(value: object): boolean {
  return Array.isArray(value) || types.isMap(value) || types.isSet(value)
}

export function emptyLike(value: object): object {
  if (Array.isArray(value)) return Object.assign([], { length: value.length })
  if (types.isMap(value)) return new Map()
  return types.isSet(value) ? new Set() : {}
}

/** Returns undefined if `read` throws. The step has had its effect, so one unreadable part must not fail it. */
function attempt<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch {
    return undefined
  }
}
