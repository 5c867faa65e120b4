import { monotonic } from '../../../support/monotonic.ts'
import { type Held, type Tenure, tenuresOf } from '../../../support/tenures.ts'
import type { Caller } from './fleet.ts'

const READ_MS = 100

interface LogLine {
  readonly program: string
  readonly text: string
  readonly at: number
}

/** Reads the output of the programs, and notes when each line of their logs came. */
export class Witness implements Disposable {
  readonly log: LogLine[] = []
  readonly #callers: readonly Caller[]
  readonly #reports: Held[] = []
  /** How many lines of each stream were read. */
  readonly #counts = new Map<readonly string[], number>()
  readonly #timer = setInterval(() => this.#read(), READ_MS)

  /** @param callers a list that grows */
  constructor(callers: readonly Caller[]) {
    this.#callers = callers
  }

  /** The runs of work, cut to the time after `from`. */
  tenures(from = -Infinity): Tenure[] {
    this.#read()
    return tenuresOf(this.#reports.filter(({ at }) => at > from))
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer)
  }

  #read(): void {
    for (const { label, program } of this.#callers) {
      for (const text of this.#unread(program.stderr)) this.log.push({ program: label, text, at: monotonic() })
      // A kill may cut the last line short.
      for (const line of this.#unread(program.stdout))
        if (line.endsWith('}')) this.#reports.push(JSON.parse(line) as Held)
    }
  }

  #unread(lines: readonly string[]): string[] {
    const unread = lines.slice(this.#counts.get(lines) ?? 0)
    this.#counts.set(lines, lines.length)
    return unread
  }
}
