import { visible } from '../kit/output/text.ts'
import type { Size } from '../kit/views/grid.ts'
import { cutLine, type Line, paint, widthOfLine } from '../kit/views/line.ts'
import { holdErrors } from './hold-errors.ts'
import { KeyReader } from './keys.ts'

/** Minimum milliseconds between frames, including those caused by keys. */
const FRAME_MS = 100

/** Switches to the alternate screen and hides the cursor. */
const TAKE_OVER = '\x1b[?1049h\x1b[2J\x1b[?25l'
const GIVE_BACK = '\x1b[?1049l\x1b[?25h'
/** The terminal shows a frame only when it is whole. Lines do not wrap, even if it finds a character wider than we do. */
const BEGIN_FRAME = '\x1b[?2026h\x1b[?7l'
const END_FRAME = '\x1b[?7h\x1b[?2026l'
const ERASE_REST = '\x1b[K'

/** These end the process without an `exit` event. The command itself handles SIGINT, SIGTERM and SIGHUP. */
const FATAL_SIGNALS = ['SIGQUIT', 'SIGABRT', 'SIGALRM', 'SIGUSR2', 'SIGVTALRM', 'SIGXCPU'] as const

/** Supplies frames to the terminal and receives its keys. */
export interface ScreenSource {
  lines(size: Size): readonly Line[]
  press(key: string): void
}

export interface TerminalOptions {
  readonly coloured: boolean
}

/** Takes over the process's terminal, until `close` or the end of the process. */
export class Terminal {
  readonly #source: ScreenSource
  readonly #options: TerminalOptions
  readonly #releaseErrors = holdErrors()
  readonly #removeListeners: (() => void)[] = []
  readonly #keys: KeyReader
  /** What each row shows. */
  #painted: readonly string[] = []
  #paintedAt = -Infinity
  #timer: NodeJS.Timeout | undefined
  #isClosed = false

  constructor(source: ScreenSource, options: TerminalOptions) {
    this.#source = source
    this.#options = options
    this.#keys = new KeyReader((key) => source.press(key))
    const { stdin, stdout } = process
    // A terminal that has hung up fails every request. SIGHUP ends the command.
    this.#listen(stdin, 'error', () => {})
    this.#listen(process, 'exit', () => this.close())
    // Print a crash on the normal screen, where it stays readable.
    this.#listen(process, 'uncaughtExceptionMonitor', () => this.close())
    for (const signal of FATAL_SIGNALS) this.#listen(process, signal, () => this.#endBy(signal))
    this.#listen(stdout, 'resize', () => {
      this.#painted = []
      this.repaint()
    })
    stdin.setRawMode(true).setEncoding('utf8')
    this.#listen(stdin, 'data', (chunk: string) => this.#keys.push(chunk))
    stdout.write(TAKE_OVER)
    // Keys that were typed ahead apply to the first frame.
    queueMicrotask(() => this.#paint())
  }

  /** Paints a new frame soon. */
  repaint(): void {
    if (this.#isClosed) return
    this.#timer ??= setTimeout(() => this.#paint(), Math.max(0, this.#paintedAt + FRAME_MS - performance.now()))
  }

  /** Restores the terminal. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    clearTimeout(this.#timer)
    this.#keys.close()
    process.stdout.write(GIVE_BACK)
    process.stdin.setRawMode(false).pause()
    for (const remove of this.#removeListeners) remove()
    this.#releaseErrors()
  }

  /** Sends only the rows that have changed. */
  #paint(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    if (this.#isClosed) return
    this.#paintedAt = performance.now()
    // A terminal may report a size of 0.
    const [columns, rows] = [process.stdout.columns || 80, process.stdout.rows || 24]
    // The last row stays empty, because some terminals scroll when its last cell is written.
    const lines = this.#source.lines({ columns, rows: rows - 1 }).slice(0, rows - 1)
    const frame = Array.from({ length: rows }, (_, i) => rowOf(lines[i] ?? [], columns, this.#options.coloured))
    const changes = frame.map((row, i) => (row === this.#painted[i] ? '' : `\x1b[${i + 1}H${row}`)).join('')
    this.#painted = frame
    if (changes !== '') process.stdout.write(BEGIN_FRAME + changes + END_FRAME)
  }

  #endBy(signal: NodeJS.Signals): void {
    // With another listener, the signal does not end the process.
    if (process.listenerCount(signal) > 1) return
    this.close()
    process.kill(process.pid, signal)
  }

  #listen(emitter: NodeJS.EventEmitter, event: string, listener: (chunk: string) => void): void {
    emitter.on(event, listener)
    this.#removeListeners.push(() => emitter.off(event, listener))
  }
}

/** The text that overwrites a row. Erasing the row first would flicker. */
function rowOf(line: Line, columns: number, coloured: boolean): string {
  const escaped = line.map((span) => ({ ...span, text: visible(span.text) }))
  const shown = cutLine(escaped, columns)
  const text = paint(shown, coloured)
  const trimmed = text.trimEnd()
  // In a full row, the cursor stays on the last cell, which would be erased too.
  return trimmed === text && widthOfLine(shown) >= columns ? text : trimmed + ERASE_REST
}
