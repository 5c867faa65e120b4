import { styleText } from 'node:util'
import { fit, widthOf } from '../output/text.ts'

/** A semantic text style. The text must also make sense without colour. */
export type Tone = 'plain' | 'dim' | 'strong' | 'good' | 'warn' | 'bad' | 'accent' | 'chosen'

export interface Span {
  readonly text: string
  readonly tone?: Tone
}

/** One line of the screen. */
export type Line = readonly Span[]

export function span(text: string, tone: Tone = 'plain'): Span {
  return { text, tone }
}

export function plain(text: string): Line {
  return [{ text }]
}

export function textOf(line: Line): string {
  return line.map(({ text }) => text).join('')
}

export function widthOfLine(line: Line): number {
  return line.reduce((sum, { text }) => sum + widthOf(text), 0)
}

/** Pads or truncates text to an exact width. */
export function cell(text: string, columns: number, right = false): string {
  const shown = fit(text, columns)
  const pad = ' '.repeat(Math.max(0, columns - widthOf(shown)))
  return right ? pad + shown : shown + pad
}

/** Truncates a line to a width. */
export function cutLine(line: Line, columns: number): Line {
  if (widthOfLine(line) <= columns) return line
  const kept: Span[] = []
  let left = columns
  for (const one of line) {
    const text = fit(one.text, left)
    kept.push({ ...one, text })
    left -= widthOf(text)
    if (text !== one.text || left <= 0) break
  }
  return kept
}

/** Pads or truncates a line to an exact width. */
export function fillLine(line: Line, columns: number): Line {
  const cut = cutLine(line, columns)
  const missing = columns - widthOfLine(cut)
  return missing > 0 ? [...cut, { text: ' '.repeat(missing) }] : cut
}

/** Appends a right-aligned part, if there is room for it. */
export function withEnd(left: Line, end: Line, columns: number): Line {
  const room = columns - widthOfLine(end)
  return widthOfLine(left) < room ? [...fillLine(left, room), ...end] : cutLine(left, columns)
}

/** A horizontal divider with a title. */
export function rule(title: string, columns: number): Line {
  const head = fit(`── ${title} `, columns)
  return [span(head + '─'.repeat(Math.max(0, columns - widthOf(head))), 'dim')]
}

const COLOURED: Readonly<Record<Tone, Parameters<typeof styleText>[0] | undefined>> = {
  plain: undefined,
  dim: 'gray',
  strong: 'bold',
  good: 'green',
  warn: 'yellow',
  bad: ['red', 'bold'],
  accent: 'cyan',
  chosen: 'inverse',
}
const UNCOLOURED: typeof COLOURED = {
  ...COLOURED,
  dim: undefined,
  good: undefined,
  warn: undefined,
  bad: 'bold',
  accent: undefined,
}

/** Renders a line with ANSI styles. Without colour, bold and inverse remain. */
export function paint(line: Line, coloured: boolean): string {
  const styles = coloured ? COLOURED : UNCOLOURED
  return line
    .map(({ text, tone = 'plain' }) => {
      const style = styles[tone]
      return style === undefined || text === '' ? text : styleText(style, text, { validateStream: false })
    })
    .join('')
}
