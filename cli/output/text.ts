import { visible } from '../../node/actor/escape-controls.ts'
import type { ActorRef } from '../../index.ts'

export { visible }
export { showBytes, showMs, showTime } from './units.ts'

const WIDE =
  /\p{Emoji_Presentation}|[\u1100-\u115F\u2E80-\u303E\u3041-\uA4CF\uAC00-\uD7A3\uF900-\uFAFF\uFE30-\uFE6F\uFF00-\uFF60\uFFE0-\uFFE6]|[\u{20000}-\u{3FFFD}]/u
const NO_WIDTH = /\p{M}|\p{Cf}/u

/** Length of the peer id suffix that is displayed. */
export const ID_CHARACTERS = 8

export function shortId(id: string): string {
  return visible(id.slice(-ID_CHARACTERS))
}

/** Formats an actor as `name (abcd1234)`, or as its id suffix if the name is unknown. */
export function showRef({ name, id }: ActorRef): string {
  return name === '' ? shortId(id) : `${visible(name)} (${shortId(id)})`
}

/** The width of escaped text in terminal columns. */
export function widthOf(text: string): number {
  if (/^[\x20-\x7E]*$/.test(text)) return text.length
  let width = 0
  for (const letter of text) width += NO_WIDTH.test(letter) ? 0 : WIDE.test(letter) ? 2 : 1
  return width
}

/** Truncates text to a width, with an ellipsis. */
export function fit(text: string, columns: number): string {
  if (widthOf(text) <= columns) return text
  let [kept, width] = ['', 0]
  for (const letter of text) {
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
  for (const letter of text) {
    const more = widthOf(letter)
    if (width + more > columns && line !== '') {
      lines.push(line)
      ;[line, width] = ['', 0]
    }
    line += letter
    width += more
  }
  return [...lines, line]
}
