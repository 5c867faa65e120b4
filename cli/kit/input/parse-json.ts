import { randomBytes } from 'node:crypto'
import { visible } from '../output/text.ts'

/** Characters that are shown on each side of a mistake. */
const EXCERPT = 30

/** An integer from 9e15, below which all are exact, in the place of a value. It may also match inside a string. */
const LONG_INTEGER = /(?<![^\s,:[])-?(?:9|[1-9]\d)\d{15}\d*(?:\.0+)?(?=\s*(?:[,\]}]|$))/g

/**
 * Parses JSON that a person wrote. An integer that a `number` would round becomes a `bigint`.
 *
 * @throws SyntaxError with the line and column of the mistake, an excerpt and, for common mistakes, the cure
 */
export function parseJson(text: string): unknown {
  try {
    return parseExactJson(text)
  } catch (cause) {
    if (!(cause instanceof SyntaxError)) throw cause
    throw new SyntaxError(describeMistake(text), { cause })
  }
}

function describeMistake(text: string): string {
  if (text.trim() === '') return 'it is empty'
  const at = mistakeOffset(text.trimEnd())
  const [before, after] = [text.slice(0, at), text.slice(at)]
  const lines = before.split('\n')
  const line = lines.at(-1)!
  const left = visible(line.slice(-EXCERPT))
  const right = visible(after.slice(0, EXCERPT).split(/\r?\n/)[0]!)
  const [found] = after.trimEnd()
  const what = found === undefined ? 'unexpected end' : `unexpected ${showCharacter(found)}`
  return [
    `${what} at line ${lines.length}, column ${line.length + 1}`,
    `  ${left}${right}`,
    `  ${' '.repeat(left.length)}^`,
    ...advice(before, after),
  ].join('\n')
}

function showCharacter(character: string): string {
  if (!/[\p{C}\p{Z}]/u.test(character)) return character
  return `U+${character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, '0')}`
}

function advice(before: string, after: string): string[] {
  const text = (before + after).trim()
  if (/^['‘’“”„]/.test(after)) return ['JSON takes straight double quotes']
  if (/^\/[/*]/.test(after)) return ['JSON has no comments']
  if (after.startsWith('```')) return ['remove the Markdown fence']
  if (/^(NaN|Infinity|undefined|None|True|False)\b/.test(after))
    return ['the only words of JSON are true, false and null']
  if (!/^["[{]/.test(text)) return [`a string needs double quotes, as in '${JSON.stringify(text.slice(0, 60))}'`]
  if (before.trimEnd().endsWith(',') && /^[\]}]/.test(after)) return ['remove the comma before it']
  if (before.endsWith('\\')) return ['write a backslash as \\\\']
  if (/^\p{L}/u.test(after)) return ['keys and strings need double quotes; check that the shell did not remove them']
  return []
}

/** V8 gives no position for an unexpected token, so this searches for the longest prefix that can still become JSON. */
function mistakeOffset(text: string): number {
  let [good, bad] = [0, text.length + 1]
  while (bad - good > 1) {
    const middle = Math.floor((good + bad) / 2)
    if (startsJson(text.slice(0, middle))) good = middle
    else bad = middle
  }
  return good
}

function startsJson(prefix: string): boolean {
  try {
    JSON.parse(prefix)
    return true
  } catch (error) {
    // V8 gives the position only in its message.
    const { message } = error as SyntaxError
    return message.startsWith('Unexpected end') || message.includes(`at position ${prefix.length} `)
  }
}

/**
 * Like `JSON.parse`, but an integer that a `number` would round becomes a `bigint`. Such integers pass the parser as
 * marked strings, because a reviver would slow every other value down.
 */
function parseExactJson(text: string): unknown {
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
