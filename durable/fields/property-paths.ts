// Reads, replaces and traces the nested properties of a state.

export type PropertyPath = readonly string[]
type Container = Readonly<Record<string, unknown>>

export function valueAt(value: unknown, path: PropertyPath): unknown {
  return path.reduce((part, key) => (part as Container | null | undefined)?.[key], value)
}

/** Copies only the objects on the path. */
export function withValueAt(whole: unknown, [key, ...rest]: PropertyPath, value: unknown): unknown {
  if (key === undefined) return value
  return Object.assign(shallowCopy(whole), { [key]: withValueAt(valueAt(whole, [key]), rest, value) })
}

/** Returns the paths that a function reads of a value, also those that the value lacks. */
export function traceReads(value: unknown, read: (traced: unknown) => void): PropertyPath[] {
  const paths = new Map<string, PropertyPath>()
  const trace = (part: unknown, path: PropertyPath): unknown => {
    if (!isContainer(part)) return part
    const get = (_: object, key: string | symbol): unknown => {
      const found: unknown = Reflect.get(part, key)
      if (typeof key === 'symbol' || typeof found === 'function') return found
      const inner = [...path, key]
      paths.set(inner.join('\0'), inner)
      return trace(found, inner)
    }
    // A frozen target would allow no proxies of its properties.
    return new Proxy(shallowCopy(part), { get, has: (_, key) => get(part, key) !== undefined || key in part })
  }
  read(trace(value, []))
  return [...paths.values()]
}

export function isContainer(value: unknown): value is Container {
  return Array.isArray(value) || Object.prototype.toString.call(value) === '[object Object]'
}

function shallowCopy(value: unknown): object {
  return Array.isArray(value) ? value.slice() : { ...(value as object) }
}
