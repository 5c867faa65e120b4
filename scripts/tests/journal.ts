import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { IMITATES_MACOS } from '../../test/support/macos.ts'
import { root } from '../run-command.ts'

/** A result on the imitated macOS says nothing about Linux. */
const FILE = IMITATES_MACOS ? 'test-journal-macos.tsv' : 'test-journal.tsv'

/** A file stays `started` if its run is killed. It is `skipped` if any of its tests was, and none failed. */
export type Result = 'started' | 'passed' | 'skipped' | 'failed'

/** Test files, each with the fingerprint of its inputs. */
export type Fingerprints = Readonly<Record<string, string>>

export interface Entry {
  readonly result: Result
  readonly fingerprint: string
  readonly wallSeconds: number
  /** Of the file's worker, and of the processes that it has waited for. */
  readonly cpuSeconds: number
  readonly file: string
}

/**
 * Records the result and times of each run of a test file.
 *
 * A line has the fields of an {@link Entry}, separated by tabs. Lines are only appended, so a kill loses no earlier result.
 */
export class Journal {
  readonly #path: string

  constructor(path: string = join(root, 'node_modules', '.cache', FILE)) {
    this.#path = path
  }

  record({ result, fingerprint, wallSeconds, cpuSeconds, file }: Entry): void {
    const fields = [result, fingerprint, wallSeconds.toFixed(1), cpuSeconds.toFixed(1), file]
    mkdirSync(dirname(this.#path), { recursive: true })
    appendFileSync(this.#path, `${fields.join('\t')}\n`)
  }

  /** The files that lack a pass on these inputs, each with its last result on them. */
  lacking(fingerprints: Fingerprints): Map<string, Result | 'not run'> {
    const results = new Map<string, Result | 'not run'>(Object.keys(fingerprints).map((file) => [file, 'not run']))
    for (const { file, fingerprint, result } of this.#entries())
      if (fingerprints[file] === fingerprint) results.set(file, result)
    return new Map([...results].filter(([, result]) => result !== 'passed'))
  }

  /** The CPU seconds of each file's last pass, on any inputs. */
  cpuSeconds(): Map<string, number> {
    const passes = this.#entries().filter(({ result }) => result === 'passed')
    return new Map(passes.map(({ file, cpuSeconds }) => [file, cpuSeconds]))
  }

  #entries(): Entry[] {
    const text = existsSync(this.#path) ? readFileSync(this.#path, 'utf8') : ''
    return text.split('\n').map((line) => {
      const [result, fingerprint = '', wall, cpu, file = ''] = line.split('\t')
      return { result: result as Result, fingerprint, wallSeconds: Number(wall), cpuSeconds: Number(cpu), file }
    })
  }
}
