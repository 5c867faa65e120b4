import { relative } from 'node:path'
import type { Reporter, TestModule } from 'vitest/node'

/** How many of the slowest files are listed at the end. */
const SLOWEST = 10

/**
 * Prints a line as each test file ends, with its failures and skips, so that a long run shows where it is. The run ends
 * with the time of each tier and the slowest files.
 */
export default class ProgressReporter implements Reporter {
  /** When each tier's first file started and its last one ended. */
  readonly #tiers = new Map<string, { start: number; end: number }>()
  #total = 0
  #done = 0

  onTestRunStart(files: readonly unknown[]): void {
    this.#total = files.length
  }

  onTestModuleQueued({ project: { name } }: TestModule): void {
    const now = performance.now()
    if (!this.#tiers.has(name)) this.#tiers.set(name, { start: now, end: now })
  }

  onTestModuleEnd(file: TestModule): void {
    const tier = this.#tiers.get(file.project.name)
    if (tier !== undefined) tier.end = performance.now()
    const count = `${++this.#done}/${this.#total}`.padStart(7)
    console.log(`${file.ok() ? 'ok    ' : 'FAILED'} ${count} ${showFile(file)}`)
    for (const test of file.children.allTests()) {
      const result = test.result()
      if (result.state === 'failed')
        console.log(`       failed: ${test.fullName}: ${result.errors[0]?.message.slice(0, 500)}`)
      if (result.state === 'skipped') console.log(`       skipped: ${test.fullName} ${result.note ?? ''}`)
    }
  }

  onTestRunEnd(files: readonly TestModule[]): void {
    console.log('tiers:')
    for (const [name, { start, end }] of this.#tiers) console.log(`${showTime(end - start)}  ${name}`)
    console.log('slowest files:')
    for (const file of files.toSorted((a, b) => timeOf(b) - timeOf(a)).slice(0, SLOWEST)) console.log(showFile(file))
  }
}

/** Milliseconds that a file's imports, hooks and tests took. */
function timeOf(file: TestModule): number {
  const { collectDuration, duration } = file.diagnostic()
  return collectDuration + duration
}

function showFile(file: TestModule): string {
  return `${showTime(timeOf(file))}  ${relative('.', file.moduleId)}`
}

function showTime(ms: number): string {
  return `${(ms / 1000).toFixed(1).padStart(6)} s`
}
