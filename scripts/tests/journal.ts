import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'

/** Tells the reporter, which runs in vitest's process, the path of the journal to write. */
export const JOURNAL_VARIABLE = 'GREENROOM_TEST_JOURNAL'

/**
 * Records which test files have passed, so that a long run can continue after a failure or an interruption.
 *
 * Each line is `passed FILE` or `pending FILE`, and a file's last line counts. Lines are only appended, so a kill loses
 * no earlier result.
 */
export class Journal {
  readonly path: string

  constructor(path: string) {
    this.path = path
  }

  /** Forgets the earlier results of these files. */
  markPending(files: readonly string[]): void {
    this.#append(files.map((file) => `pending ${file}\n`).join(''))
  }

  markPassed(file: string): void {
    this.#append(`passed ${file}\n`)
  }

  passedFiles(): Set<string> {
    const text = existsSync(this.path) ? readFileSync(this.path, 'utf8') : ''
    const passed = new Set<string>()
    for (const [, state, file] of text.matchAll(/^(passed|pending) (.+)$/gm)) {
      if (state === 'passed') passed.add(file!)
      else passed.delete(file!)
    }
    return passed
  }

  #append(lines: string): void {
    mkdirSync(dirname(this.path), { recursive: true })
    appendFileSync(this.path, lines)
  }
}
