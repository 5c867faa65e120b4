import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'

/** Tell the reporter, which runs in vitest's process, the journal to write and the commit under test. */
const PATH_VARIABLE = 'GREENROOM_TEST_JOURNAL'
const COMMIT_VARIABLE = 'GREENROOM_TEST_COMMIT'

export interface FileTimes {
  readonly wallMs: number
  /** Of the file's worker, and of the processes that it has waited for. */
  readonly cpuMs: number
}

/**
 * Records each test file's result and times, so that a long run can continue after an interruption.
 *
 * A line has five fields, separated by tabs: `pending`, `passed` or `failed`; the commit; seconds of wall time; seconds of
 * CPU time; the file. A file's last line counts. Lines are only appended, so a kill loses no earlier result.
 */
export class Journal {
  readonly path: string
  readonly commit: string

  /** The journal that {@link passToChildren} has named, if any. */
  static inherited(): Journal | undefined {
    const path = process.env[PATH_VARIABLE]
    return path === undefined ? undefined : new Journal(path, process.env[COMMIT_VARIABLE]!)
  }

  constructor(path: string, commit: string) {
    this.path = path
    this.commit = commit
  }

  passToChildren(): void {
    process.env[PATH_VARIABLE] = this.path
    process.env[COMMIT_VARIABLE] = this.commit
  }

  /** Forgets the earlier results of these files. */
  markPending(files: readonly string[]): void {
    this.#append(files.map((file) => ['pending', this.commit, '', '', file]))
  }

  record(file: string, result: 'passed' | 'failed', { wallMs, cpuMs }: FileTimes): void {
    this.#append([[result, this.commit, seconds(wallMs), seconds(cpuMs), file]])
  }

  /** The files whose last run has passed, at this commit. */
  passedFiles(): Set<string> {
    const text = existsSync(this.path) ? readFileSync(this.path, 'utf8') : ''
    const passed = new Set<string>()
    for (const line of text.split('\n')) {
      const [result, commit, , , file = ''] = line.split('\t')
      if (result === 'passed' && commit === this.commit) passed.add(file)
      else passed.delete(file)
    }
    return passed
  }

  #append(lines: readonly (readonly string[])[]): void {
    mkdirSync(dirname(this.path), { recursive: true })
    appendFileSync(this.path, lines.map((fields) => `${fields.join('\t')}\n`).join(''))
  }
}

function seconds(ms: number): string {
  return (ms / 1_000).toFixed(1)
}
