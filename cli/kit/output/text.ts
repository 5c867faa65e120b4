import { createRequire } from 'node:module'
import type StringWidth from 'string-width'
import { visible } from '../../../node/actor/safe-text.ts'
import { shortId } from '../../../node/actor/show-name.ts'
import type { ActorRef } from '../../../index.ts'
import type { MemberSnapshot } from '../../../observe.ts'
import { shownGroups } from './entity-groups.ts'

export { visible }
export * from '../../../node/actor/show-name.ts'
export * from './units.ts'

/** Latin letters, common punctuation, arrows and box drawing, which take one column each. */
const SIMPLE = String.raw`\x20-\x7E\xA0-\xAC\xAE-\u02FF\u2010-\u2027\u2190-\u21FF\u2500-\u25FC`
const COMPLEX = new RegExp(`[^${SIMPLE}]`)
const BETWEEN_SIMPLE = new RegExp(`(?<=[${SIMPLE}])(?=[${SIMPLE}])`)

const require = createRequire(import.meta.url)
// Both load at the first complex text, because string-width takes about 50 ms to load.
let stringWidth: typeof StringWidth | undefined
let segmenter: Intl.Segmenter | undefined

/** Formats an actor as `name (abcd1234)`, or as its id suffix if the name is unknown. */
export function showRef({ name, id }: ActorRef): string {
  // An actor that never started has no id.
  if (id === '') return visible(name)
  return name === '' ? shortId(id) : `${visible(name)} (${shortId(id)})`
}

/** An actor's tags, and its groups as `@group`. */
export function labelsOf(actor: Pick<MemberSnapshot, 'tags' | 'groups' | 'modules'>): string[] {
  return [...actor.tags, ...shownGroups(actor).map((group) => `@${group}`)]
}

/** The width of escaped text in terminal columns. */
export function widthOf(text: string): number {
  if (!COMPLEX.test(text)) return text.length
  stringWidth ??= (require('string-width') as { default: typeof StringWidth }).default
  return stringWidth(text)
}

/** Splits text into what a reader sees as characters, so that no flag or emoji is cut apart. */
function* graphemes(text: string): Iterable<string> {
  // The segmenter is slow, so it gets only the parts that need it.
  for (const part of text.split(BETWEEN_SIMPLE)) {
    if (!COMPLEX.test(part)) {
      yield part
      continue
    }
    segmenter ??= new Intl.Segmenter()
    for (const { segment } of segmenter.segment(part)) yield segment
  }
}

/** Truncates text to a width, with an ellipsis. */
export function fit(text: string, columns: number): string {
  if (widthOf(text) <= columns) return text
  let [kept, width] = ['', 0]
  for (const letter of graphemes(text)) {
    width += widthOf(letter)
    if (width > columns - 1) break
    kept += letter
  }
  return columns < 1 ? '' : `${kept}…`
}

/** Hard-wraps text at a width. */
export function wrap(text: string, columns: number): string[] {
  const lines: string[] = []
  let [line, width] = ['', 0]
  for (const letter of graphemes(text)) {
    const more = widthOf(letter)
    if (width + more > columns && line !== '') {
      lines.push(line)
      line = ''
      width = 0
    }
    line += letter
    width += more
  }
  return [...lines, line]
}
