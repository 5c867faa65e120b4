import { existsSync, readFileSync } from 'node:fs'
import { relative } from 'node:path'
import { root } from '../run-command.ts'

/** Characters of a failed test's message that are shown once more at the end. */
const SHOWN_CHARACTERS = 200

export interface Counts {
  readonly passed: number
  readonly failed: number
  readonly skipped: number
  /** What failed, a line each. */
  readonly failures: readonly string[]
}

/** The part of a file's result in vitest's JSON report that is read here. */
interface FileResult {
  readonly name: string
  readonly status: string
  readonly message: string
  readonly assertionResults: readonly { status: string; fullName: string; failureMessages: string[] }[]
}

/** Counts the tests in vitest's JSON report. A run that wrote no report counts none. @param folder the run's root */
export function readReport(path: string, folder: string = root): Counts {
  const report = existsSync(path) ? readFileSync(path, 'utf8') : '{ "testResults": [] }'
  const files = (JSON.parse(report) as { testResults: FileResult[] }).testResults
  const tests = files.flatMap(({ assertionResults }) => assertionResults)
  const count = (wanted: string): number => tests.filter(({ status }) => status === wanted).length
  const failures = files.flatMap((file) => failuresOf(file, folder))
  return {
    passed: count('passed'),
    failed: failures.length,
    skipped: tests.length - count('passed') - count('failed'),
    failures,
  }
}

function failuresOf({ name, status, message, assertionResults }: FileResult, folder: string): string[] {
  const file = relative(folder, name)
  const failed = assertionResults.filter((test) => test.status === 'failed')
  // A file that fails in an import or a hook counts as one failure. Otherwise no number would show it.
  if (failed.length === 0)
    return status === 'failed' ? [`${file}: ${message.split('\n')[0]!.slice(0, SHOWN_CHARACTERS)}`] : []
  return failed.map(({ fullName, failureMessages: [first = ''] }) => {
    const [why = ''] = first.split('\n')
    return `${file}: ${fullName}: ${why.slice(0, SHOWN_CHARACTERS)}`
  })
}
