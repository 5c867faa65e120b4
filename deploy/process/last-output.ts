import { stripVTControlCharacters } from 'node:util'
import { truncate } from '../../node/actor/safe-text.ts'
import { Ring } from '../../node/async/ring.ts'

/** The last lines of stderr, and of stdout, that explain a folder's failure. */
const LAST_LINES = { 1: 5, 2: 25 } as const
/** Characters of one such line, and of all. The oldest are left out. */
const MAX_LAST_LINE = 600
const MAX_LAST_OUTPUT = 3_400
const FOREIGN_FRAME = /^\s+at (?:.*node_modules[\\/]|(?:.*[( ])?node:)/
const NOISE = /^\s*$|^Node\.js v\d/

/** The end of a process's output. Node prints an uncaught error to stderr, and many loggers print theirs to stdout. */
export class LastOutput {
  readonly #lines = {
    1: new Ring<string>({ maxItems: LAST_LINES[1] }),
    2: new Ring<string>({ maxItems: LAST_LINES[2] }),
  }

  write(fd: 1 | 2, lines: readonly string[]): void {
    const last: string[] = []
    for (let at = lines.length - 1; at >= 0 && last.length < LAST_LINES[fd]; at--) {
      const text = truncate(lines[at]!, MAX_LAST_LINE)
      if (!FOREIGN_FRAME.test(text) && !NOISE.test(text)) last.unshift(text)
    }
    for (const text of last) this.#lines[fd].push(text)
  }

  /** Each line indented, and after a line break. */
  show(): string {
    let shown = ''
    for (const line of [...this.#lines[1].toArray(), ...this.#lines[2].toArray()].toReversed()) {
      const longer = `\n  ${stripVTControlCharacters(line).trimEnd()}${shown}`
      if (longer.length > MAX_LAST_OUTPUT) break
      shown = longer
    }
    return shown
  }
}
