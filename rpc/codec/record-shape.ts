import { type Build, compileShape, type ValueSource } from './compile-shape.ts'
import { COST } from './heap-budget.ts'
import { setOwn } from './set-own.ts'

/**
 * Encoded bytes of the key sets that are remembered between messages. The cache is emptied when it is full.
 * @limit Internal
 */
export const MAX_SHAPE_CACHE_BYTES = 64 * 1024
/** Remembered key sets that get a function of their own. @limit Internal */
export const MAX_COMPILED_SHAPES = 128
/** Objects read before compiling pays. */
const COMPILE_AFTER = 512
/** Remembered key sets that share a constructor until they are compiled. The first ones use `{}`. */
const SHAPES_PER_CONSTRUCTOR = 128

/** V8 keeps integer keys in an array if the first is below one, and gives up on a sparse one beyond the other. */
const MAX_INDEX_GAP = 1_024
const MAX_SPARSE_INDEX = 5_000

type Empty = new () => Record<string, unknown>

/** By the hash of the encoded keys. Of two shapes with one hash, the later stays. */
const cache = new Map<number, RecordShape>()
let cachedBytes = 0
let compiled = 0
let sharedEmpty: Empty | undefined

/** Builds the objects of one key set. */
export class RecordShape {
  /** The estimated heap bytes of one object, without its values. */
  heapBytes: number
  readonly #keys: readonly string[]
  /** Whether a key, such as `constructor`, cannot be assigned once the program freezes `Object.prototype`. */
  readonly #hasInheritedKey: boolean
  /** The bytes of a remembered key set, as Latin-1. */
  #encoded = ''
  #empty: Empty | undefined
  #build: Build | undefined
  /** Zero if the shape is not to be compiled. */
  #untilCompiled = 0

  constructor(keys: unknown) {
    if (!Array.isArray(keys)) throw new TypeError('the keys of a record are not a list')
    this.#keys = keys.map((key: unknown) => {
      if (typeof key !== 'string') throw new TypeError('a key of a record is not a string')
      // Renamed as msgpackr does. An object that has this key is sent as a graph.
      return key === '__proto__' ? '__proto_' : key
    })
    this.#hasInheritedKey = this.#keys.some((key) => key in Object.prototype)
    this.heapBytes = COST.object + COST.entry * keys.length + indexCost(this.#keys)
  }

  /** Finds a shape by its encoded keys. Making a string of them for the look-up would cost more than the object. */
  static find(bytes: Buffer, start: number, end: number): RecordShape | undefined {
    const shape = cache.get(hashBytes(bytes, start, end))
    if (shape === undefined || shape.#encoded.length !== end - start) return undefined
    const encoded = shape.#encoded
    for (let at = start; at < end; at++) if (bytes[at] !== encoded.charCodeAt(at - start)) return undefined
    return shape
  }

  /** Lets later messages {@link find} this shape. */
  remember(bytes: Buffer, start: number, end: number): this {
    const encoded = bytes.toString('latin1', start, end)
    if (cachedBytes + encoded.length > MAX_SHAPE_CACHE_BYTES) {
      cache.clear()
      cachedBytes = 0
      compiled = 0
    }
    if (cache.size >= SHAPES_PER_CONSTRUCTOR) {
      if (cache.size % SHAPES_PER_CONSTRUCTOR === 0) sharedEmpty = emptyConstructor()
      this.#empty = sharedEmpty
    }
    cache.set(hashBytes(bytes, start, end), this)
    cachedBytes += encoded.length
    this.#encoded = encoded
    if (!this.#hasInheritedKey) this.#untilCompiled = COMPILE_AFTER
    return this
  }

  read(source: ValueSource): object {
    return this.#build === undefined ? this.#readByKey(source) : new this.#build(source)
  }

  /** Compiles the shape once it has been read often enough. */
  #countRead(): void {
    this.#untilCompiled -= 1
    if (this.#untilCompiled > 0) return
    compiled += 1
    if (compiled <= MAX_COMPILED_SHAPES) this.#compile()
  }

  #readByKey(source: ValueSource): object {
    const keys = this.#keys
    if (this.#untilCompiled > 0) this.#countRead()
    const object = this.#empty === undefined ? {} : new this.#empty()
    if (this.#hasInheritedKey) for (const key of keys) setOwn(object, key, source.value())
    else for (let i = 0; i < keys.length; i++) object[keys[i]!] = source.value()
    return object
  }

  #compile(): void {
    this.#build = compileShape(this.#keys)
    if (this.#build !== undefined) this.heapBytes -= (COST.entry - COST.slot) * this.#keys.length
  }
}

/** Estimates the heap bytes that an object needs for its integer keys. `{ 1000: 0 }` takes 12 kB. */
export function indexCost(keys: readonly string[]): number {
  let [lowest, highest, count] = [Infinity, 0, 0]
  for (const key of keys) {
    if (key.charCodeAt(0) > 0x39 || !/^\d{1,10}$/.test(key)) continue
    lowest = Math.min(lowest, Number(key))
    highest = Math.max(highest, Number(key))
    count += 1
  }
  if (count === 0) return 0
  const slots = lowest < MAX_INDEX_GAP ? Math.min(highest, MAX_SPARSE_INDEX) : 0
  return COST.collection + COST.entry * count + Math.ceil(1.5 * slots) * COST.slot
}

/** FNV-1a, cut to a small integer. */
function hashBytes(bytes: Buffer, start: number, end: number): number {
  let hash = 0x811c9dc5 | 0
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ bytes[at]!, 0x01000193)
  return hash >>> 2
}

/**
 * Returns a new constructor of plain objects. V8 keeps hidden classes for about 1,500 first keys of each constructor, and
 * all `{}` count as one. Beyond that, it makes new hidden classes for every object.
 */
function emptyConstructor(): Empty {
  // Debuggers show this name as the class of the objects.
  const { Object: Plain } = { Object: function (this: void): void {} }
  Plain.prototype = Object.prototype
  return Plain as unknown as Empty
}
