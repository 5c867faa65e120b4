import { finished, Readable } from 'node:stream'
import { types } from 'node:util'
import { isObject } from '../node/errors/is-error.ts'
import { dependenciesOf, OpenCall, type OpenWork } from '../node/scopes/open-work.ts'
import { StreamReader } from '../rpc/streams/stream-reader.ts'
import { StreamUsage } from '../rpc/streams/stream-usage.ts'

/** Objects of a returned value that a nursery searches for calls and streams, the outermost first. @limit Internal */
const MAX_SEARCHED_OBJECTS = 20_000

/** Finds the calls, streams and contexts in what the body of a nursery has returned. */
export class ReturnedWork {
  readonly #found: ReadonlySet<unknown>
  /** Whether the value has a promise that may be derived from a call. */
  readonly #wrapsCalls: boolean
  /** Its generators, Node or web streams and observables, which may read from a stream. */
  readonly #wrappers: readonly object[]
  /** The stream that such a wrapper must be reading, because a loop reads it and there is no other. */
  readonly #wrapped: OpenWork | undefined

  constructor(value: unknown, open: readonly OpenWork[]) {
    const plain = objectsIn(value, fieldsOf)
    // These are often large caches, so they have a bound of their own, and their other promises do not count.
    const collections = [...plain].filter((one) => types.isMap(one) || types.isSet(one))
    const found = plain.union(objectsIn(collections, entriesOf))
    const handles = new Set(open.map(({ handle }) => handle))
    const foreign = [...found].filter((one) => !handles.has(one) && dependenciesOf(one).length === 0)
    const others = open.filter((one) => one instanceof StreamUsage).filter(({ handle }) => !found.has(handle!))
    this.#found = found
    this.#wrapsCalls = foreign.some((one) => types.isPromise(one) && plain.has(one))
    this.#wrappers = foreign.filter(isForeignStream)
    this.#wrapped = this.#wrappers.length > 0 && others.length === 1 && others[0]!.isLoop ? others[0] : undefined
  }

  includes(work: OpenWork): boolean {
    return work === this.#wrapped || this.#found.has(work.handle)
  }

  /** Whether the value may need this work. Waiting for it could then hang, and closing it would break its reader. */
  mayInclude(work: OpenWork): boolean {
    return work instanceof OpenCall ? this.#wrapsCalls : this.#wrappers.length > 0 && work instanceof StreamUsage
  }

  /** Resolves when no wrapper can read any more. That is only known of Node and web streams. */
  async untilWrappersEnd(): Promise<void> {
    await Promise.all(this.#wrappers.map(untilEnded))
  }
}

/** The objects in a value, and those on which they depend. It runs no user code. */
function objectsIn(value: unknown, partsOf: (object: object) => readonly unknown[]): Set<object> {
  // A Set iterates over later additions too, and stops cycles.
  const found = new Set<object>()
  const add = (part: unknown): void => {
    if (isObject(part) && !types.isProxy(part)) found.add(part)
  }
  add(value)
  for (const one of found) {
    for (const needed of dependenciesOf(one)) add(needed)
    if (found.size >= MAX_SEARCHED_OBJECTS) continue
    for (const field of partsOf(one)) {
      if (found.size >= MAX_SEARCHED_OBJECTS) break
      add(field)
    }
  }
  return found
}

function fieldsOf(object: object): readonly unknown[] {
  if (Array.isArray(object)) return object
  const prototype: unknown = Object.getPrototypeOf(object)
  // Comparing with `Object.prototype` would fail in another realm, as under jest.
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null) return []
  return Object.keys(object).map((key) => Object.getOwnPropertyDescriptor(object, key)!.value as unknown)
}

function entriesOf(object: object): readonly unknown[] {
  if (types.isSet(object)) return [...Set.prototype.values.call(object).take(MAX_SEARCHED_OBJECTS)]
  if (!types.isMap(object)) return fieldsOf(object)
  return [...Map.prototype.entries.call(object).take(MAX_SEARCHED_OBJECTS)].flat()
}

function untilEnded(wrapper: object): Promise<unknown> {
  return new Promise((resolve) => {
    // `finished` would listen for a Node stream's error, and so hide it.
    if (wrapper instanceof Readable && wrapper.closed) resolve(undefined)
    else if (wrapper instanceof Readable) wrapper.once('close', resolve)
    else if (wrapper instanceof ReadableStream) finished(wrapper, resolve)
  })
}

function isForeignStream(object: object): boolean {
  const isStream = Symbol.asyncIterator in object || '@@observable' in object
  return isStream && !(object instanceof StreamReader)
}
