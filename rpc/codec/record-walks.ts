/** Key sets that get a walk of their own. Later ones stay with the general loop. @limit Internal */
export const MAX_RECORD_WALKS = 256
/** Characters of the keys of such a set, as JSON. */
const MAX_KEY_CHARS = 1_024

/** The keys that some records of one value have in common. The walk keeps the other fields. */
export interface KeySet {
  readonly keys: readonly string[]
  uses: number
  walk: Walk | undefined
}

/** Takes the parts of a tree in order, as they pass the check. */
export interface TreeSink {
  /** Takes a value without parts. Returns false to end the walk. */
  leaf(value: unknown): boolean
  beginArray(length: number): void
  /** Returns the keys whose values must follow. */
  beginRecord(object: object): KeySet
  beginMap(size: number): void
  beginSet(size: number): void
}

type Walk = (object: object, levels: number, seen: Set<object>, sink: TreeSink) => boolean

/** Compiles the loop over a record's fields, because V8 reads them faster in a function that sees only one key set. */
export class RecordWalks {
  readonly #walks = new Map<string, Walk | undefined>()
  readonly #walkField: Walk
  readonly #lookupGetter: (key: string) => unknown

  constructor(walkField: Walk, lookupGetter: (key: string) => unknown) {
    this.#lookupGetter = lookupGetter
    this.#walkField = walkField
  }

  /** Returns a function that walks each field, and fails at a getter. Returns undefined beyond a limit. */
  get(keys: readonly string[]): Walk | undefined {
    const name = JSON.stringify(keys)
    const hasRoom = this.#walks.size < MAX_RECORD_WALKS && name.length <= MAX_KEY_CHARS
    if (hasRoom && !this.#walks.has(name)) this.#walks.set(name, this.#compile(keys))
    return this.#walks.get(name)
  }

  /** As in `record-shape.ts`, the keys are arguments and never become code, and each function is numbered. */
  #compile(keys: readonly string[]): Walk | undefined {
    const names = keys.map((_, i) => `k${i}`)
    const source = `return (record, levels, seen, sink) => {
      let item
      if (Symbol.asyncIterator in record) return false
      ${names.map(sourceOfField).join('')}
      return true
    } // ${this.#walks.size}`
    try {
      // oxlint-disable-next-line typescript/no-implied-eval -- the text depends only on the number of keys
      const bind = new Function('lookupGetter', 'walk', ...names, source) as (...args: unknown[]) => Walk
      return bind(this.#lookupGetter, this.#walkField, ...keys)
    } catch {
      // A content security policy or a Node flag forbids it.
      return undefined
    }
  }
}

function sourceOfField(key: string): string {
  return `
    if (lookupGetter.call(record, ${key}) !== undefined) return false
    item = record[${key}]
    if (typeof item === 'string' || typeof item === 'number' || typeof item === 'boolean') {
      if (!sink.leaf(item)) return false
    } else if (!walk(item, levels, seen, sink)) return false`
}
