/** Encoded bytes of the key sets that are remembered between messages. The cache is emptied when it is full. */
export const MAX_SHAPE_CACHE_BYTES = 64 * 1024
/** Remembered key sets that get a function of their own. */
export const MAX_COMPILED_SHAPES = 128
/** Objects read before compiling pays. */
const COMPILE_AFTER = 512

interface ValueSource {
  value(): unknown
}
type Build = new (source: ValueSource) => object

const cache = new Map<string, RecordShape>()
let cachedBytes = 0
let compiled = 0
let serial = 0

/** Builds the objects of one key set. */
export class RecordShape {
  readonly #keys: readonly string[]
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
  }

  /** @param encoded the bytes of the key set, as Latin-1 */
  static find(encoded: string): RecordShape | undefined {
    return cache.get(encoded)
  }

  /** Lets later messages {@link find} this shape. */
  remember(encoded: string): this {
    if (cachedBytes + encoded.length > MAX_SHAPE_CACHE_BYTES) {
      cache.clear()
      cachedBytes = compiled = 0
    }
    cache.set(encoded, this)
    cachedBytes += encoded.length
    this.#untilCompiled = COMPILE_AFTER
    return this
  }

  read(source: ValueSource): object {
    if (this.#build !== undefined) return new this.#build(source)
    const keys = this.#keys
    if (this.#untilCompiled > 0 && --this.#untilCompiled === 0 && compiled++ < MAX_COMPILED_SHAPES)
      this.#build = compile(keys)
    const object: Record<string, unknown> = {}
    for (let i = 0; i < keys.length; i++) object[keys[i]!] = source.value()
    return object
  }
}

/**
 * V8 builds objects several times faster in a function that sees only one key set. The keys are passed as arguments, so
 * no text from a peer becomes code.
 */
function compile(keys: readonly string[]): Build | undefined {
  const names = keys.map((_, i) => `k${i}`)
  const fields = names.map((name) => `this[${name}] = source.value()`)
  try {
    // Functions with equal text would share their type feedback, so each is numbered.
    // oxlint-disable-next-line typescript/no-implied-eval -- the text depends only on the number of keys
    const bind = new Function(...names, `return function (source) { ${fields.join(';')} } // ${serial++}`)
    // V8 specialises a store only for the interned copy of a key, which `Object.keys` returns.
    const build = (bind as (...keys: string[]) => Build)(...keys.flatMap((key) => Object.keys({ [key]: 0 })))
    // A constructor keeps all fields inside the object. With this prototype, it makes plain objects.
    build.prototype = Object.prototype
    return build
  } catch {
    // A content security policy or a Node flag forbids it.
    return undefined
  }
}
