import { types } from 'node:util'

/**
 * Notices any change of a decoded value, several times quicker than encoding it again. Freezing would not do: it leaves maps,
 * sets, dates and bytes open, and code that is not strict would go on with the secret that it meant to delete.
 */
export class StateSnapshot {
  readonly #objects = new Set<object>()
  readonly #records: object[] = []
  /** The names and values of all records, with an end mark after each record. */
  readonly #fields: unknown[] = []
  readonly #others: (readonly [object: object, parts: readonly unknown[]])[] = []
  readonly #bytes: (readonly [now: Uint8Array, before: Uint8Array])[] = []

  constructor(state: unknown) {
    this.#track(state)
    // A set iterates over later additions, so no depth overflows the stack.
    for (const object of this.#objects) this.#copy(object)
  }

  /** Whether an object is the value, or a part of it. */
  has(object: object): boolean {
    return this.#objects.has(object)
  }

  get isIntact(): boolean {
    return (
      this.#areRecordsIntact() &&
      this.#others.every(([object, parts]) => isSameList(partsOf(object), parts)) &&
      this.#bytes.every(([now, before]) => Buffer.compare(now, before) === 0)
    )
  }

  #track(value: unknown): void {
    if (typeof value === 'object' && value !== null) this.#objects.add(value)
  }

  #copy(object: object): void {
    if (Object.getPrototypeOf(object) === Object.prototype) return this.#copyRecord(object)
    const bytes = bytesOf(object)
    if (bytes !== undefined) return void this.#bytes.push([bytes, Buffer.from(bytes)])
    const parts = partsOf(object)
    this.#others.push([object, parts])
    for (const part of parts) this.#track(part)
  }

  #copyRecord(record: object): void {
    this.#records.push(record)
    for (const [name, value] of Object.entries(record)) {
      this.#fields.push(name, value)
      this.#track(value)
    }
    this.#fields.push(null)
  }

  /** Most objects are records, so this makes no list for each. */
  #areRecordsIntact(): boolean {
    const fields = this.#fields
    let at = 0
    for (const record of this.#records as Record<string, unknown>[]) {
      for (const name in record) {
        if (name !== fields[at] || !Object.is(record[name], fields[at + 1])) return false
        at += 2
      }
      if (fields[at] !== null) return false
      at += 1
    }
    return true
  }
}

export function isSameList(some: readonly unknown[], others: readonly unknown[]): boolean {
  return some.length === others.length && some.every((item, index) => Object.is(item, others[index]))
}

function bytesOf(object: object): Uint8Array | undefined {
  if (ArrayBuffer.isView(object)) return new Uint8Array(object.buffer, object.byteOffset, object.byteLength)
  return types.isAnyArrayBuffer(object) ? new Uint8Array(object) : undefined
}

function partsOf(object: object): unknown[] {
  // `values` also finds a named property of a list.
  if (Array.isArray(object)) return Object.values(object).concat(object.length)
  if (object instanceof Map) return [...object.keys(), ...object.values()]
  if (object instanceof Set) return [...object]
  if (object instanceof Date) return [object.getTime()]
  return Object.getOwnPropertyNames(object).flatMap((name) => [name, Reflect.get(object, name) as unknown])
}
