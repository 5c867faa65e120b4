import { randomBytes } from 'node:crypto'

/** An integer from 9e15, below which all are exact, in the place of a value. It may also match inside a string. */
const LONG_INTEGER = /(?<![^\s,:[])-?(?:9|[1-9]\d)\d{15}\d*(?:\.0+)?(?=\s*(?:[,\]}]|$))/g

/**
 * Like `JSON.parse`, but an integer that a `number` would round becomes a `bigint`. Such integers pass the parser as
 * marked strings, because a reviver would slow every other value down.
 */
export function parseExactJson(text: string): unknown {
  if (!/\d{16}/.test(text)) return JSON.parse(text)
  const isInString = stringTracker(text)
  let mark: string | undefined
  const marked = text.replace(LONG_INTEGER, (source, offset: number) => {
    if (isInString(offset)) return source
    // It is random, so that no string of the input can imitate it.
    mark ??= randomBytes(9).toString('base64')
    return `"${mark}${source}"`
  })
  return mark === undefined ? JSON.parse(text) : restoreIntegers(JSON.parse(marked), mark)
}

/** Returns a function that tells whether an offset is inside a string. Its offsets must rise. */
function stringTracker(text: string): (offset: number) => boolean {
  let at = 0
  let isInside = false
  return (offset) => {
    for (; at < offset; at++) {
      if (text[at] === '"') isInside = !isInside
      else if (text[at] === '\\') at += 1
    }
    return isInside
  }
}

function restoreIntegers(value: unknown, mark: string): unknown {
  const root = { value }
  const containers: Record<string, unknown>[] = [root]
  while (containers.length > 0) {
    const container = containers.pop()!
    for (const key of Array.isArray(container) ? container.keys() : Object.keys(container)) {
      const item = container[key]
      if (typeof item === 'object' && item !== null) containers.push(item as Record<string, unknown>)
      else if (typeof item === 'string' && item.startsWith(mark)) container[key] = toInteger(item.slice(mark.length))
    }
  }
  return root.value
}

/** Returns a `number` only if that is exact, and also prints as it was written. */
function toInteger(source: string): number | bigint {
  const digits = source.replace(/\.0+$/, '')
  const number = Number(digits)
  const exact = BigInt(digits)
  return String(number) === digits && BigInt(number) === exact ? number : exact
}
