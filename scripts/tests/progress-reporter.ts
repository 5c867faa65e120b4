import { relative } from 'node:path'
import type { TestError } from 'vitest'
import type { Reporter, TestModule } from 'vitest/node'
import { Journal, type Result } from './journal.ts'
import { readRunList } from './run-list.ts'
import { type Tier, tierOf } from './tiers.ts'

/** How many of the slowest files are listed at the end. */
const SLOWEST = 10
/** Characters that are shown of a failure's message, and of its diff. */
const MAX_ERROR_TEXT = 3_000
/** Milliseconds of CPU that one quick file may use. */
const QUICK_BUDGET_MS = 5_000

/**
 * Prints a line as each test file ends, with its failures and skips, so that a long run shows where it is. The run ends
 * with the time of each tier, the slowest files, and the quick files that exceed their budget. Results go to the journal.
 */
export default class ProgressReporter implements Reporter {
  /** When each tier's first file started and its last one ended. */
  readonly #tiers = new Map<Tier, { start: number; end: number }>()
  readonly #journal = new Journal()
  readonly #fingerprints = readRunList() ?? {}
  #total = 0
  #done = 0

  onTestRunStart(files: readonly unknown[]): void {
    this.#total = files.length
  }

  onTestModuleQueued(file: TestModule): void {
    const tier = tierOf(file.moduleId)
    const now = performance.now()
    if (!this.#tiers.has(tier)) this.#tiers.set(tier, { start: now, end: now })
    this.#record(file, 'started')
  }

  onTestModuleEnd(file: TestModule): void {
    const tier = this.#tiers.get(tierOf(file.moduleId))
    if (tier !== undefined) tier.end = performance.now()
    this.#done += 1
    printFile(file, `${this.#done}/${this.#total}`)
    this.#record(file, resultOf(file))
  }

  onTestRunEnd(files: readonly TestModule[], unhandled: readonly TestError[]): void {
    for (const error of unhandled) for (const file of suspectsOf(error, files)) this.#record(file, 'failed')
    const slowestFirst = files.toSorted((a, b) => timeOf(b) - timeOf(a))
    console.log('tiers:')
    for (const [name, { start, end }] of this.#tiers) console.log(`${showTime(end - start)}  ${name}`)
    printList('slowest files:', slowestFirst.slice(0, SLOWEST))
    printList(
      `quick files over their budget of ${QUICK_BUDGET_MS / 1000} CPU s (make them cheaper, or move them to the process tier):`,
      slowestFirst.filter((file) => tierOf(file.moduleId) === 'quick' && cpuOf(file) > QUICK_BUDGET_MS),
    )
  }

  #record(module: TestModule, result: Result): void {
    const file = pathOf(module)
    const times = { wallSeconds: timeOf(module) / 1000, cpuSeconds: cpuOf(module) / 1000 }
    this.#journal.record({ result, fingerprint: this.#fingerprints[file] ?? '', file, ...times })
  }
}

function printFile(file: TestModule, count: string): void {
  console.log(`${file.ok() ? 'ok    ' : 'FAILED'} ${count.padStart(7)} ${showFile(file)}`)
  // A hook's error belongs to its suite, whose tests then only count as skipped.
  for (const error of file.errors()) console.log(`       failed: ${showError(error)}`)
  for (const suite of file.children.allSuites())
    for (const error of suite.errors()) console.log(`       failed: ${suite.fullName}: ${showError(error)}`)
  for (const test of file.children.allTests()) {
    const result = test.result()
    if (result.state === 'failed') console.log(`       failed: ${test.fullName}: ${showError(result.errors[0])}`)
    if (result.state === 'skipped') console.log(`       skipped: ${test.fullName} ${result.note ?? ''}`)
  }
}

/** A run that is interrupted prints no other report, so this must be enough to find the cause. */
function showError(error: TestError | undefined): string {
  const place = error?.stacks?.find(({ file }) => file.includes('.test.'))
  const parts = [error?.message, error?.diff, place && `at ${relative('.', place.file)}:${place.line}`]
  const shown = parts.filter((part) => part !== undefined).map((part) => part.slice(0, MAX_ERROR_TEXT))
  return shown.join('\n').replaceAll('\n', '\n         ')
}

function printList(title: string, files: readonly TestModule[]): void {
  if (files.length > 0) console.log(title)
  for (const file of files) console.log(showFile(file))
}

/** A file with a skipped test has not passed, because an interruption skips the remaining tests too. */
function resultOf(file: TestModule): Result {
  if (!file.ok()) return 'failed'
  return [...file.children.allTests()].every((test) => test.result().state === 'passed') ? 'passed' : 'skipped'
}

/** The file during which an unhandled error was thrown. If its worker died instead, the file is still `started`. */
function suspectsOf(error: TestError, files: readonly TestModule[]): TestModule[] {
  return files.filter(({ moduleId }) => moduleId === error['VITEST_TEST_PATH'])
}

/** Milliseconds that a file's hooks and tests took. Imports are left out, because a worker's first file pays for all. */
function timeOf(file: TestModule): number {
  return file.diagnostic().duration
}

function cpuOf(file: TestModule): number {
  return file.meta().cpuMs ?? 0
}

function pathOf(file: TestModule): string {
  return relative('.', file.moduleId).replaceAll('\\', '/')
}

function showFile(file: TestModule): string {
  return `${showTime(timeOf(file))} ${showTime(cpuOf(file))} CPU  ${pathOf(file)}`
}

function showTime(ms: number): string {
  return `${(ms / 1000).toFixed(1).padStart(6)} s`
}
