import { type CompleterResult, createInterface, type Interface } from 'node:readline'
import type { ReadStream, WriteStream } from 'node:tty'

const HISTORY_LINES = 1_000

export interface Terminal {
  readonly input: ReadStream
  readonly output: WriteStream
}

interface EditorEvents {
  onLine(line: string): void
  onInterrupt(): void
  onOpenChange(isOpen: boolean): void
  /** Ctrl-D was pressed, or the terminal is gone. */
  onEnd(): void
  complete(line: string): Promise<CompleterResult>
}

/** Reads lines with history and completion. It uses the terminal only while it is open. */
export class LineEditor {
  readonly #terminal: Terminal
  readonly #events: EditorEvents
  #history: string[] = []
  #lines: Interface | undefined
  #isAsking = false

  constructor(terminal: Terminal, events: EditorEvents) {
    this.#terminal = terminal
    this.#events = events
  }

  open(): Interface {
    if (this.#lines !== undefined) return this.#lines
    const events = this.#events
    const lines = createInterface({
      ...this.#terminal,
      terminal: true,
      prompt: '',
      history: this.#history,
      historySize: HISTORY_LINES,
      removeHistoryDuplicates: true,
      completer: (line: string, show: (error: null, result: CompleterResult) => void) =>
        void events.complete(line).then((result) => {
          if (this.#lines === lines) show(null, result)
        }),
    })
    lines.on('history', (history) => {
      this.#history = history
    })
    lines.on('line', (line) => {
      this.#isAsking = false
      events.onLine(line)
    })
    lines.on('SIGINT', () => events.onInterrupt())
    // Ctrl-Z is ignored: a suspended viewer would lose its session.
    lines.on('SIGTSTP', () => {})
    lines.on('error', () => events.onEnd())
    lines.on('close', () => {
      if (this.#lines === lines) events.onEnd()
    })
    events.onOpenChange(true)
    this.#lines = lines
    return lines
  }

  ask(prompt: string): void {
    const lines = this.open()
    lines.setPrompt(prompt)
    lines.prompt(true)
    this.#isAsking = true
  }

  /** Draws the prompt and the typed text again, below what others have printed. */
  redraw(): void {
    if (!this.#isAsking || this.#lines === undefined) return
    // Readline moves up by the rows of a wrapped line, and would erase that output.
    this.#terminal.output.write('\n'.repeat(this.#lines.getCursorPos().rows))
    this.#lines.prompt(true)
  }

  /** Drops the text that is being typed. */
  clear(): void {
    if (!this.#lines?.line) return
    this.#lines.write(null, { ctrl: true, name: 'e' })
    this.#lines.write(null, { ctrl: true, name: 'u' })
  }

  /** Prints lines in place of the prompt. */
  print(lines: readonly string[]): void {
    this.#terminal.output.write(`${this.#isAsking ? '\r\u001b[K' : ''}${lines.map((line) => `${line}\n`).join('')}`)
    this.#isAsking = false
  }

  close(): void {
    const lines = this.#lines
    this.#lines = undefined
    if (this.#isAsking) this.print([])
    lines?.close()
    this.#events.onOpenChange(false)
  }
}
