import { types } from 'node:util'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { isPlainText, toGraph, TYPED_ARRAYS } from './encode-graph.ts'

/** Maximum nesting depth of a sent value. */
export const MAX_VALUE_DEPTH = 100_000
/** Deeper values are sent as a graph, which is flat, so that msgpackr does not recurse. */
const MAX_TREE_DEPTH = 100

// Objects seen by the current walk. Most values contain at most one object and need no set.
let first: object | undefined
let others: Set<object> | undefined

/**
 * Prepares a value for encoding, preserving what `structuredClone` preserves. Returns the value itself if it is a tree
 * that msgpack encodes exactly, and a graph otherwise.
 *
 * @param levels the maximum nesting depth
 * @throws InvalidArgument with the path to a part that cannot be sent, such as `args[0].options.callback`
 */
export function transferable(value: unknown, path: string, levels: number = MAX_VALUE_DEPTH): unknown {
  const common = isTree(value, Math.min(levels, MAX_TREE_DEPTH))
  first = undefined
  others = undefined
  if (common) return value
  try {
    return toGraph(value, path, levels)
  } catch (error) {
    // The walk's stack frames would push the user's call out of the trace.
    if (error instanceof InvalidArgument) Error.captureStackTrace(error, transferable)
    throw error
  }
}

/** Whether a value is a primitive that msgpack encodes exactly. */
export function isPlain(value: unknown): boolean {
  switch (typeof value) {
    case 'string':
      return isPlainText(value)
    case 'number':
      return value !== 0 || 1 / value > 0
    case 'object':
      return value === null
    case 'function':
    case 'symbol':
      return false
    default:
      return true
  }
}

/** Runs no user code, so that getters run only once, when the graph is built. */
function isTree(value: unknown, levels: number): boolean {
  return typeof value === 'object' && value !== null ? isTreeObject(value, levels) : isPlain(value)
}

function isTreeObject(object: object, levels: number): boolean {
  if (levels === 0 || types.isProxy(object) || !isNew(object)) return false
  const prototype: unknown = Object.getPrototypeOf(object)
  if (prototype === Object.prototype) return isTreeRecord(object, levels)
  if (prototype === Array.prototype) return Array.isArray(object) && isTreeArray(object, levels)
  if (prototype === null) return !types.isModuleNamespaceObject(object) && isTreeRecord(object, levels)
  return isTreeInstance(object, prototype, levels)
}

function isNew(object: object): boolean {
  if (others !== undefined) return others.size < others.add(object).size
  if (first === undefined) first = object
  else if (first === object) return false
  else others = new Set([first, object])
  return true
}

function isTreeRecord(object: object, levels: number): boolean {
  if (Symbol.asyncIterator in object) return false
  for (const key in object) {
    const property = Object.getOwnPropertyDescriptor(object, key)
    if (property === undefined) continue
    // msgpackr uses `__keys__` internally, and renames `__proto__`.
    if (property.get !== undefined || property.set !== undefined || key === '__proto__' || key === '__keys__')
      return false
    if (!isPlainText(key) || !isTree(property.value, levels - 1)) return false
  }
  return true
}

function isTreeArray(array: readonly unknown[], levels: number): boolean {
  if (Symbol.asyncIterator in array) return false
  const { length } = array
  for (let i = 0; i < length; i++) {
    const item = array[i]
    if (!isTree(item, levels - 1) || (item === undefined && !Object.hasOwn(array, i))) return false
  }
  // Extra properties, as on a RegExp match, need a graph.
  return Object.keys(array).length === length
}

const VIEWS: ReadonlySet<unknown> = new Set(
  [...TYPED_ARRAYS, Buffer, DataView].map((View) => View.prototype as unknown),
)

function isTreeInstance(object: object, prototype: unknown, levels: number): boolean {
  if (VIEWS.has(prototype)) return ArrayBuffer.isView(object) && isReadable(object)
  if (prototype === Map.prototype && types.isMap(object)) {
    for (const [key, item] of object) if (!isTree(key, levels - 1) || !isTree(item, levels - 1)) return false
    return true
  }
  if (prototype === Set.prototype && types.isSet(object)) {
    for (const item of object) if (!isTree(item, levels - 1)) return false
    return true
  }
  if (prototype === Date.prototype) return types.isDate(object)
  if (prototype === RegExp.prototype) return types.isRegExp(object) && isPlainText(object.source)
  if (prototype === ArrayBuffer.prototype) return types.isArrayBuffer(object) && !object.detached && !object.resizable
  return object instanceof Error
}

/** Whether the view's buffer is neither shared, detached nor resizable. */
function isReadable(view: ArrayBufferView): boolean {
  const { buffer } = view
  return types.isArrayBuffer(buffer) && !buffer.detached && !buffer.resizable
}
