import { types } from 'node:util'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { isObject } from '../../node/errors/is-error.ts'
import { COST, HeapMeter } from './heap-budget.ts'
import { describeStandIn } from './stand-ins.ts'
import { isTemporal } from './temporal.ts'
import { describeInstance, describeUnsupported, InstanceRefused } from './unsupported-values.ts'

/** Empty slots in the sparse arrays of one value. @limit Values */
// Holes are free to send but expensive to iterate.
export const MAX_HOLES = 1_000_000
/** Levels that are walked by recursion. Deeper objects are queued, so a long chain cannot overflow the stack. */
const RECURSION_LEVELS = 100

/** The first element of a node that is an array. */
export const NODE = {
  /** `[array, …ids]` */
  array: 0,
  /** `[oddArray, length, …(key id, item id)]`: one with holes, or with properties beside its items. */
  oddArray: 1,
  /** `[object, …(key id, item id)]` */
  object: 2,
  /** `[map, …(key id, item id)]` */
  map: 3,
  /** `[set, …ids]` */
  set: 4,
  /** `[negativeZero]` */
  negativeZero: 5,
  /** `[utf16, bytes]`: a string that is not {@link isPlainText}, little endian. */
  utf16: 6,
  /** `[boxed, id]`: `new Number(1)` and its like. `[boxed, id, 'URL']` is a URL; peers that do not know it get its text. */
  boxed: 7,
  /** `[regExp, source id, flags]`: one whose source is not {@link isPlainText}. */
  regExp: 8,
  /** `[float16, bytes]` */
  float16: 9,
} as const

/**
 * A value flattened to a list of nodes, root first. Used for shared or cyclic references, and for values that msgpackr
 * does not copy as `structuredClone` does.
 *
 * A node is a leaf (primitive, date, error or bytes) or an array that starts with a {@link NODE} tag. An id is an index
 * into the list. Cycles therefore need no recursion, placeholders or msgpackr references.
 */
export class ValueGraph {
  readonly nodes: readonly unknown[]

  constructor(nodes: readonly unknown[]) {
    this.nodes = nodes
  }
}

/** What becomes of an instance whose class has methods: it is refused, that refusal takes its place, or its fields do. */
export type InstanceRule = 'refuse' | 'replace' | 'flatten'

/** @throws InvalidArgument with the path to a part that cannot be sent, LimitExceeded if the heap is too small */
export function toGraph(value: unknown, path: string, levels: number, instances: InstanceRule = 'refuse'): ValueGraph {
  return new GraphBuilder(path, levels, instances).build(value)
}

/** Whether msgpackr carries a string exactly. It replaces lone surrogates, and can drop a leading byte order mark. */
export function isPlainText(text: string): boolean {
  return text.isWellFormed() && (text.length === 0 || text.charCodeAt(0) !== 0xfeff)
}

class GraphBuilder {
  readonly nodes: unknown[] = []
  readonly #ids = new Map<unknown, number>()
  /** A graph is several times larger than its value, which may have come from a peer. */
  readonly #meter = new HeapMeter()
  readonly #path: ValuePath
  readonly #maxLevels: number
  readonly #instances: InstanceRule
  readonly #queue: { node: unknown[]; object: object; levels: number; place: Place }[] = []
  #holes = 0
  #recursion = 0

  constructor(path: string, maxLevels: number, instances: InstanceRule) {
    this.#path = new ValuePath(path)
    this.#maxLevels = maxLevels
    this.#instances = instances
  }

  build(value: unknown): ValueGraph {
    this.add(value, this.#maxLevels)
    for (let next = this.#queue.pop(); next !== undefined; next = this.#queue.pop()) {
      this.#path.place = next.place
      this.#fill(next.node, next.object, next.levels)
    }
    return new ValueGraph(this.nodes)
  }

  /** Returns the id of a value's node, creating the node if needed. */
  add(value: unknown, levels: number): number {
    this.#meter.spend(3 * COST.slot)
    switch (typeof value) {
      case 'object':
        return value === null ? this.#push(null) : this.#addObject(value, levels)
      case 'string':
        return this.#addString(value)
      case 'number':
        return this.#push(Object.is(value, -0) ? [NODE.negativeZero] : value)
      case 'function':
        return this.#refuse('a function')
      case 'symbol':
        return this.#refuse('a symbol')
      default:
        return this.#push(value)
    }
  }

  #addString(text: string): number {
    const known = this.#ids.get(text)
    if (known !== undefined) return known
    const id = this.#push(isPlainText(text) ? text : [NODE.utf16, new Uint8Array(Buffer.from(text, 'utf16le'))])
    this.#ids.set(text, id)
    return id
  }

  #addObject(object: object, levels: number): number {
    const known = this.#ids.get(object)
    if (known !== undefined) return known
    const why = describeUnsupported(object)
    if (why !== undefined) return this.#refuse(why)
    if (levels === 0)
      throw new InvalidArgument(`${this.#path.show()} is nested more than ${this.#maxLevels} levels deep`)
    this.#meter.spend(COST.collection)
    const leaf = this.#checkClass(object) ?? asLeaf(object)
    // Assign the id first, because the object's contents may refer back to it.
    const node: unknown[] = []
    const id = this.#push(leaf ?? node)
    this.#ids.set(object, id)
    if (leaf !== undefined) return id
    if (++this.#recursion < RECURSION_LEVELS) this.#fill(node, object, levels - 1)
    else this.#queue.push({ node, object, levels: levels - 1, place: this.#path.place })
    this.#recursion -= 1
    return id
  }

  /** Returns the error that takes an instance's place, if any. @throws InstanceRefused */
  #checkClass(object: object): Error | undefined {
    const why = this.#instances === 'flatten' ? undefined : (describeInstance(object) ?? describeStandIn(object))
    if (why === undefined) return undefined
    const refusal = new InstanceRefused(`${this.#path.show()} is ${why}`)
    if (this.#instances === 'refuse') throw refusal
    return refusal
  }

  #fill(node: unknown[], object: object, levels: number): void {
    if (Array.isArray(object)) this.#fillArray(node, object, levels)
    else if (types.isMap(object)) this.#fillMap(node, object, levels)
    else if (types.isSet(object)) {
      node.push(NODE.set)
      for (const item of new Set(Set.prototype.values.call(object)))
        node.push(this.#addAt({ among: 'values' }, item, levels))
    } else if (types.isBoxedPrimitive(object)) node.push(NODE.boxed, this.add(unboxed(object), levels))
    else if (object instanceof URL) node.push(NODE.boxed, this.#addString(object.href), 'URL')
    else if (types.isRegExp(object)) node.push(NODE.regExp, this.#addString(object.source), object.flags)
    else {
      node.push(NODE.object)
      this.#fillProperties(node, object, levels)
    }
  }

  #fillArray(node: unknown[], array: readonly unknown[], levels: number): void {
    // Each index becomes a string. A sparse array has few.
    if (Object.hasOwn(array, array.length >>> 1)) this.#meter.spend((COST.slot + COST.text) * array.length)
    const keys = Object.keys(array)
    // Indices come first, in order: the last one tells whether all keys are indices and none is missing.
    if (keys.length === array.length && (keys.length === 0 || keys.at(-1) === String(array.length - 1))) {
      node.push(NODE.array)
      for (let i = 0; i < array.length; i++) node.push(this.#addAt({ index: i }, array[i], levels))
      return
    }
    this.#holes += Math.max(0, array.length - keys.length)
    if (this.#holes > MAX_HOLES) throw new InvalidArgument(`${this.#path.show()} has more than ${MAX_HOLES} holes`)
    node.push(NODE.oddArray, array.length)
    this.#fillProperties(node, array, levels)
  }

  #fillMap(node: unknown[], map: ReadonlyMap<unknown, unknown>, levels: number): void {
    node.push(NODE.map)
    for (const [key, item] of new Map(Map.prototype.entries.call(map))) {
      node.push(this.#addAt({ among: 'keys' }, key, levels))
      node.push(this.#addAt({ itemOf: key }, item, levels))
    }
  }

  #fillProperties(node: unknown[], object: object, levels: number): void {
    for (const key of Object.keys(object)) {
      this.#path.enter({ property: key })
      const value = this.#read(object, key)
      node.push(this.#addString(key), this.add(value, levels))
      this.#path.leave()
    }
  }

  #read(object: object, key: string): unknown {
    try {
      return (object as Record<string, unknown>)[key]
    } catch (cause) {
      throw new InvalidArgument(`${this.#path.show()} cannot be read: its getter throws`, { cause })
    }
  }

  #addAt(step: Parameters<ValuePath['enter']>[0], value: unknown, levels: number): number {
    this.#path.enter(step)
    const id = this.add(value, levels)
    this.#path.leave()
    return id
  }

  #push(node: unknown): number {
    return this.nodes.push(node) - 1
  }

  #refuse(what: string): never {
    throw new InvalidArgument(`${this.#path.show()} is ${what}, which cannot be sent to another actor`)
  }
}

/** Returns a leaf node, or `undefined` for a container. A view is copied to its own buffer and its base class. */
function asLeaf(object: object): unknown {
  if (Array.isArray(object)) return undefined
  if (Error.isError(object) || object instanceof Error) return object
  if (types.isDate(object)) return new Date(Date.prototype.getTime.call(object))
  if (isTemporal(object)) return object
  if (types.isRegExp(object)) return isPlainText(object.source) ? new RegExp(object.source, object.flags) : undefined
  if (types.isArrayBuffer(object)) return new Uint8Array(object).slice().buffer
  if (!ArrayBuffer.isView(object)) return undefined
  const bytes = new Uint8Array(object.buffer, object.byteOffset, object.byteLength).slice()
  if (Buffer.isBuffer(object)) return Buffer.from(bytes.buffer)
  if (types.isDataView(object)) return new DataView(bytes.buffer)
  if (types.isFloat16Array(object)) return [NODE.float16, bytes]
  const View = VIEWS.get(Reflect.get(typedArrayPrototype, Symbol.toStringTag, object) as string) ?? Uint8Array
  return new View(bytes.buffer)
}

/** The typed arrays that msgpackr supports. */
export const TYPED_ARRAYS = [
  Int8Array,
  Uint8Array,
  Uint8ClampedArray,
  Int16Array,
  Uint16Array,
  Int32Array,
  Uint32Array,
  Float32Array,
  Float64Array,
  BigInt64Array,
  BigUint64Array,
] as const
const VIEWS: ReadonlyMap<string, new (buffer: ArrayBuffer) => ArrayBufferView> = new Map(
  TYPED_ARRAYS.map((View) => [View.name, View]),
)
const typedArrayPrototype = Object.getPrototypeOf(Uint8Array.prototype) as object

function unboxed(object: object): unknown {
  if (types.isNumberObject(object)) return Number.prototype.valueOf.call(object)
  if (types.isStringObject(object)) return String.prototype.valueOf.call(object)
  if (types.isBooleanObject(object)) return Boolean.prototype.valueOf.call(object)
  return types.isBigIntObject(object) ? BigInt.prototype.valueOf.call(object) : Symbol.prototype.valueOf.call(object)
}

/** One step into a value. */
type Step =
  | { readonly index: number }
  | { readonly property: string }
  /** The value of a map's key. */
  | { readonly itemOf: unknown }
  /** A map key or set member, which a path cannot identify further. */
  | { readonly among: 'keys' | 'values' }

/** Characters of a key that a path shows. */
const MAX_KEY_SHOWN = 60
/** Steps that a path shows at its beginning, and at its end. */
const STEPS_SHOWN = 10

/** A position in a value, as a linked list of steps. */
type Place = { readonly step: Step; readonly parent: Place } | undefined

/** The current position of a walk, shown as code: `args[0].options["a b"].get("key")`. */
class ValuePath {
  readonly #root: string
  place: Place

  constructor(root: string) {
    this.#root = root
  }

  enter(step: Step): void {
    this.place = { step, parent: this.place }
  }

  leave(): void {
    this.place = this.place?.parent
  }

  show(): string {
    const steps: string[] = []
    for (let at = this.place; at !== undefined; at = at.parent) steps.push(showStep(at.step))
    steps.reverse()
    if (steps.length > 2 * STEPS_SHOWN) steps.splice(STEPS_SHOWN, steps.length - 2 * STEPS_SHOWN, '…')
    return this.#root + steps.join('')
  }
}

function showStep(step: Step): string {
  if ('index' in step) return `[${step.index}]`
  if ('itemOf' in step) return `.get(${showKey(step.itemOf)})`
  if ('among' in step) return `.${step.among}()`
  return /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u.test(step.property) && step.property.length <= MAX_KEY_SHOWN
    ? `.${step.property}`
    : `[${showKey(step.property)}]`
}

function showKey(key: unknown): string {
  if (typeof key === 'string')
    return JSON.stringify(key.length > MAX_KEY_SHOWN ? `${key.slice(0, MAX_KEY_SHOWN)}…` : key)
  if (isObject(key)) return 'an object'
  return typeof key === 'bigint' ? `${key}n` : String(key)
}
