import { isAbsolute, relative } from 'node:path'
import { styleText } from 'node:util'
import jsTokens, { type Token } from 'js-tokens'
import { visible } from '../../../node/actor/safe-text.ts'
import { showActor } from '../../../node/errors/errors.ts'
import type { Frame, FrameView, Stop } from '../protocol.ts'

type Style = Parameters<typeof styleText>[0]

const KEYWORDS = new Set(
  `as async await break case catch class const continue debugger default delete do else export extends false finally for
  from function if import in instanceof interface let new null of return static super switch this throw true try type
  typeof undefined using var void while yield`.split(/\s+/),
)

const HINTS: Readonly<Record<Stop['kind'], string>> = {
  error: 'retry (repeats side effects) | answer VALUE | throw | help',
  breakpoint: 'Only this task waits. continue | help',
  pause: 'The whole actor waits. step | next | out | continue | help',
  running: 'Waiting for an error, a breakpoint() or a debugger statement. pause | quit | help',
}

/** Draws stops as lines of text. Everything that comes from an actor is escaped. */
export class Renderer {
  readonly #hasColours: boolean

  constructor(hasColours: boolean) {
    this.#hasColours = hasColours
  }

  paint(style: Style, text: string): string {
    return this.#hasColours && text !== '' ? styleText(style, text, { validateStream: false }) : text
  }

  header({ actor, host, title, kind }: Stop, waiting: number): string {
    const text = visible(
      `── ${showActor(actor)} on ${host}: ${title} ──${waiting > 1 ? ` 1 of ${waiting} waiting` : ''}`,
    )
    return this.paint(['bold', kind === 'error' ? 'red' : 'cyan'], text)
  }

  source({ source, firstLine }: FrameView, current: number | undefined): string[] {
    if (source.length === 0) return []
    const text = source.map((line) => visible(line.replaceAll('\t', '  '))).join('\n')
    const width = String(firstLine + source.length).length
    return Array.from(jsTokens(text), (token) => this.#highlight(token))
      .join('')
      .split('\n')
      .map((line, index) => {
        const number = String(firstLine + index).padStart(width)
        const margin =
          firstLine + index === current
            ? this.paint(['bold', 'yellow'], ` > ${number}`)
            : this.paint('dim', `   ${number}`)
        return `${margin}  ${line}`.trimEnd()
      })
  }

  locals({ locals }: FrameView): string[] {
    return locals.map(([name, value]) => `   ${this.paint('cyan', visible(name))} = ${visible(value)}`)
  }

  /** The actor's own frames, then those of its callers. */
  stack({ frames, callers, actor, host }: Stop, selected: number): string[] {
    const all = [...frames.map((frame) => ({ ...frame, actor: actor.name, host })), ...callers]
    const rows = all.map((frame) => [nameOf(frame), placeOf(frame), visible(`${frame.actor} on ${frame.host}`)])
    const padded = (cell: string, column: number): string =>
      cell.padEnd(Math.max(...rows.map((row) => row[column]!.length)))
    return rows.map((row, index) =>
      `${index === selected && frames.length > 0 ? ' → ' : '   '}${row.map(padded).join('  ')}`.trimEnd(),
    )
  }

  /** What waits for the stop, what does not, and the main commands. */
  footer({ kind, held, frames }: Stop): string[] {
    const lines = [HINTS[kind]]
    if (kind !== 'running')
      lines.unshift(
        visible(`held: ${[...held, 'shutdown escalation'].join(', ')}`),
        `not held: leases${kind === 'pause' ? " (this actor's claims and arbiter role expire)" : ''}, other libraries' timers`,
      )
    if (kind === 'error' && frames[0]?.locals === undefined)
      lines.unshift('No variables were kept: the error came from an await, is no object, or was one of very many.')
    if (kind === 'pause' && frames.length === 0)
      lines.unshift('None of your code is running. Expressions see only globals.')
    return lines.map((line) => this.paint('dim', ` ${line}`))
  }

  #highlight(token: Token): string {
    const style = styleOf(token)
    return style === undefined ? token.value : token.value.replaceAll(/.+/g, (line) => this.paint(style, line))
  }
}

export function nameOf({ name }: Frame): string {
  return visible(name || '(anonymous)')
}

export function placeOf({ file, line }: Frame): string {
  if (file === '') return ''
  const near = isAbsolute(file) ? relative('', file) : file
  return visible(`${near.startsWith('..') ? file : near}:${line}`)
}

function styleOf({ type, value }: Token): Style | undefined {
  if (type === 'IdentifierName') return KEYWORDS.has(value) ? 'magenta' : undefined
  if (type === 'NumericLiteral') return 'yellow'
  if (type.endsWith('Comment')) return 'gray'
  return /Literal|Template/.test(type) ? 'green' : undefined
}
