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
  /** Whether it has a generator, a Node or web stream or an observable, which may read from a stream. */
  readonly #wrapsStreams: boolean
  /** The stream that such a wrapper must be reading, because there is no other. */
  readonly #wrapped: OpenWork | undefined

  constructor(value: unknown, open: readonly OpenWork[]) {
    const found = objectsIn(value)
    const handles = new Set(open.map(({ handle }) => handle))
    const foreign = [...found].filter((one) => !handles.has(one) && dependenciesOf(one).length === 0)
    const others = open.filter((one) => one instanceof StreamUsage && !found.has(one.handle!))
    this.#found = found
    this.#wrapsCalls = foreign.some(types.isPromise)
    this.#wrapsStreams = foreign.some(isForeignStream)
    this.#wrapped = this.#wrapsStreams && others.length === 1 ? others[0] : undefined
  }

  includes(work: OpenWork): boolean {
    return work === this.#wrapped || this.#found.has(work.handle)
  }

  /** Whether the value may need this work. Waiting for it could then hang, and closing it would break its reader. */
  mayInclude(work: OpenWork): boolean {
    return work instanceof OpenCall ? this.#wrapsCalls : this.#wrapsStreams && work instanceof StreamUsage
  }
}

/** The objects in a value, through plain arrays and objects, and those on which they depend. It runs no user code. */
function objectsIn(value: unknown): Set<object> {
  // A Set iterates over later additions too, and stops cycles.
  const found = new Set<object>()
  const add = (part: unknown): void => {
    if (isObject(part) && !types.isProxy(part)) found.add(part)
  }
  add(value)
  for (const one of found) {
    for (const needed of dependenciesOf(one)) add(needed)
    if (found.size >= MAX_SEARCHED_OBJECTS) continue
    for (const field of fieldsOf(one)) {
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

function isForeignStream(object: object): boolean {
  const isStream = Symbol.asyncIterator in object || '@@observable' in object
  return isStream && !(object instanceof StreamReader)
}
