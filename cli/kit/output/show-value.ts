import { inspect } from 'node:util'
import { currentIo } from '../io.ts'
import { visible } from './text.ts'

/** Nesting depth of values printed without `--json`. */
const SHOWN_DEPTH = 8

/** Text goes into a pipe or file unchanged. Its own last line break is the one that ends the printed line. */
export function printable(value: unknown, onOneLine: boolean): string {
  if (typeof value !== 'string' || currentIo().stdout.isTTY) return showValue(value, onOneLine)
  return value.endsWith('\n') ? value.slice(0, -1) : value
}

/** Escapes a string for the terminal, and formats other values with `inspect`. */
export function showValue(value: unknown, onOneLine: boolean, mayColour = true): string {
  if (typeof value === 'string') return onOneLine ? visible(value) : value.split('\n').map(visible).join('\n')
  const { stdout, env } = currentIo()
  return inspect(value, {
    depth: SHOWN_DEPTH,
    ...(stdout.isTTY ? {} : { maxStringLength: null, maxArrayLength: null }),
    colors: mayColour && stdout.isTTY === true && env['NO_COLOR'] === undefined,
    breakLength: onOneLine ? Number.POSITIVE_INFINITY : 100,
    compact: onOneLine ? true : 3,
  })
}
