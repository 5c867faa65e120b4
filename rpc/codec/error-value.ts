import { types } from 'node:util'
import { isError } from '../../node/errors/is-error.ts'
import { ValueGraph } from './encode-graph.ts'

/** An error that is part of a value, encoded. */
export class ErrorValue {
  readonly thrown: unknown

  constructor(thrown: unknown) {
    this.thrown = thrown
  }
}

/**
 * Replaces every error in a value. Parts without errors are not copied.
 *
 * @param value a tree or graph from `transferable()`
 * @param replaceText if given, it replaces every string too
 */
export function replaceErrors(
  value: unknown,
  replace: (error: Error) => unknown,
  replaceText?: (text: string) => string,
): unknown {
  if (typeof value === 'string' && replaceText !== undefined) return replaceText(value)
  if (typeof value !== 'object' || value === null) return value
  if (isError(value)) return replace(value)
  const inner = (part: unknown): unknown => replaceErrors(part, replace, replaceText)
  // A graph is flat, so errors and strings appear only as top-level nodes.
  if (value instanceof ValueGraph) {
    const nodes = value.nodes.map((node) => (isError(node) || typeof node === 'string' ? inner(node) : node))
    return isSame(nodes, value.nodes) ? value : new ValueGraph(nodes)
  }
  if (Array.isArray(value)) {
    const items = value.map(inner)
    return isSame(items, value) ? value : items
  }
  if (types.isMap(value)) {
    const entries = [...value]
    const copies = entries.map((entry) => entry.map(inner) as [unknown, unknown])
    return copies.every((copy, i) => isSame(copy, entries[i]!)) ? value : new Map(copies)
  }
  if (types.isSet(value)) {
    const items = [...value]
    const copies = items.map(inner)
    return isSame(copies, items) ? value : new Set(copies)
  }
  if (ArrayBuffer.isView(value) || types.isAnyArrayBuffer(value) || types.isDate(value) || types.isRegExp(value))
    return value
  const entries = Object.entries(value)
  const copies = entries.map(([key, part]) => [key, inner(part)] as const)
  return copies.every(([, part], i) => part === entries[i]![1]) ? value : Object.fromEntries(copies)
}

function isSame(some: readonly unknown[], others: readonly unknown[]): boolean {
  return some.every((item, i) => Object.is(item, others[i]))
}
