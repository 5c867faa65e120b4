// Stores order text by its UTF-8 bytes, which is the order of code points. No stored text has a NUL.
import type { TextRange } from './store-queries.ts'

const LAST_CODE_POINT = 0x10_ff_ff
const [BEFORE_SURROGATES, AFTER_SURROGATES] = [0xd7_ff, 0xe0_00]

export function compareText(a: string, b: string): number {
  if (a === b) return 0
  let at = 0
  while (at < a.length && a[at] === b[at]) at++
  return (a.codePointAt(at) ?? -1) - (b.codePointAt(at) ?? -1)
}

/** The first text that comes after this one. */
export function textAfter(text: string): string {
  return `${text}\x01`
}

/** The paths that begin with a prefix, which includes its kind. */
export function prefixRange(prefix: string): TextRange {
  const points = Array.from(prefix, (character) => character.codePointAt(0)!)
  const at = points.findLastIndex((point) => point < LAST_CODE_POINT)
  const next = points[at] === BEFORE_SURROGATES ? AFTER_SURROGATES : points[at]! + 1
  return { from: prefix, to: String.fromCodePoint(...points.slice(0, at), next) }
}

export function isInRange(text: string, { from, to }: TextRange): boolean {
  return compareText(from, text) <= 0 && compareText(text, to) < 0
}

/** The texts of a range that also lie within these bounds. */
export function narrowed(range: TextRange, { from = range.from, to = range.to }: Partial<TextRange>): TextRange {
  return {
    from: compareText(from, range.from) > 0 ? from : range.from,
    to: compareText(to, range.to) < 0 ? to : range.to,
  }
}
