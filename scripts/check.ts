// Runs the project's checks in order.
//
//   npm test                          the static checks and the quick tests
//   npm run test:long                 the long tests (test/long-tests.ts)
//   npm test -- --all                 both, as CI does
//   npm test -- --only=types,lint     only these checks
//   npm test -- test/rpc              the test files, quick or long, whose path contains this
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { parseArgs } from 'node:util'
import { endCommands, root, runCommand } from './run-command.ts'
import type { CommandResult } from './run-command.ts'

/** The longest that one tool may take, in milliseconds. */
const toolLimit = 5 * 60_000
/** How many lines of a failed check's output are shown: the last ones. */
const shownLines = 300
/** Characters of what a failed test says that are shown once more at the end. */
const shownCharacters = 200

interface Counts {
  passed: number
  failed: number
  skipped: number
  /** What failed, a line each. */
  failures: readonly string[]
}

/** The part of vitest's JSON report that is read here. */
interface Report {
  numPassedTests: number
  numFailedTests: number
  numPendingTests: number
  numTodoTests: number
  testResults: {
    name: string
    status: string
    assertionResults: { status: string; fullName: string; failureMessages: string[] }[]
  }[]
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { only: { type: 'string' }, long: { type: 'boolean' }, all: { type: 'boolean' } },
})
const temporary = mkdtempSync(join(tmpdir(), 'greenroom-check-'))
const report = join(temporary, 'tests.json')

const checks: Record<string, () => Promise<CommandResult>> = {
  types: () => runCommand('tsc', ['-p', 'tsconfig.json'], toolLimit),
  lint: () => runCommand('oxlint', [], toolLimit),
  format: () => runCommand('oxfmt', ['--check'], toolLimit),
  unused: () => runCommand('knip', ['--no-progress'], toolLimit),
  build,
  package: checkPackage,
  tests: () => runCommand('vitest', ['run', ...vitestReporters(), ...vitestProjects(), ...positionals], Infinity, true),
}

/** A test run of chosen files needs no other check, unless it is asked for. */
const defaultSelection = positionals.length > 0 || values.long === true ? ['tests'] : Object.keys(checks)
const selection = values.only?.split(',') ?? defaultSelection
const unknown = selection.filter((name) => checks[name] === undefined)
if (unknown.length > 0) {
  console.error(`There is no check named ${unknown.join(', ')}: choose from ${Object.keys(checks).join(', ')}.`)
  process.exit(2)
}

let interrupted = false
for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.on(signal, () => {
    interrupted = true
    endCommands()
  })
}

const failed: string[] = []
let counts: Counts = { passed: 0, failed: 0, skipped: 0, failures: [] }
for (const [name, check] of Object.entries(checks)) {
  if (interrupted || !selection.includes(name)) continue
  const started = performance.now()
  let { ok, output } = await check()
  let remark = ''
  if (name === 'tests') {
    counts = readCounts()
    if (counts.passed + counts.failed === 0) {
      ok = false
      output += '\nNo test ran.\n'
    }
    if (counts.failed > 0) ok = false
    remark = `  ${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped`
  }
  const seconds = ((performance.now() - started) / 1000).toFixed(1)
  console.log(`${ok ? 'ok    ' : 'FAILED'} ${name.padEnd(8)} ${seconds.padStart(6)} s${remark}`)
  if (!ok) {
    failed.push(name)
    console.log(tail(output))
  }
}
rmSync(temporary, { recursive: true, force: true })

for (const failure of counts.failures) console.log(failure)
if (failed.length > 0) console.log(`failed: ${failed.join(', ')}`)
if (selection.includes('tests')) console.log(`${counts.passed} passed, ${counts.failed} failed`)
process.exitCode = interrupted ? 130 : failed.length > 0 ? 1 : 0

async function build(): Promise<CommandResult> {
  return await runCommand('node', ['scripts/build.ts'], toolLimit)
}

/** Packs once what would be published, and lets both judges look at that same file. */
async function checkPackage(): Promise<CommandResult> {
  if (!selection.includes('build')) {
    const built = await build()
    if (!built.ok) return built
  }
  const packed = await runCommand('npm', ['pack', '--ignore-scripts', '--pack-destination', temporary], toolLimit)
  const tarball = readdirSync(temporary).find((name) => name.endsWith('.tgz'))
  if (!packed.ok || tarball === undefined) return { ok: false, output: packed.output }
  const file = join(temporary, tarball)
  const publint = await runCommand('publint', ['run', file, '--strict'], toolLimit)
  const attw = await runCommand('attw', [file, '--profile', 'esm-only', '--format', 'ascii'], toolLimit)
  return { ok: publint.ok && attw.ok, output: `${publint.output}\n${attw.output}` }
}

function vitestProjects(): string[] {
  if (values.long === true) return ['--project=long']
  return values.all === true || positionals.length > 0 ? [] : ['--project=quick']
}

function vitestReporters(): string[] {
  return [
    '--reporter=./scripts/progress-reporter.ts',
    '--reporter=minimal',
    '--reporter=json',
    `--outputFile.json=${report}`,
  ]
}

function readCounts(): Counts {
  let result: Report
  try {
    result = JSON.parse(readFileSync(report, 'utf8')) as Report
  } catch {
    return { passed: 0, failed: 0, skipped: 0, failures: [] }
  }
  // a file that fails outside its tests, like in an import or a hook, counts as one failure, else no number would
  // show it
  const brokenFiles = result.testResults.filter(
    (file) => file.status === 'failed' && file.assertionResults.every((test) => test.status !== 'failed'),
  )
  return {
    passed: result.numPassedTests,
    failed: result.numFailedTests + brokenFiles.length,
    skipped: result.numPendingTests + result.numTodoTests,
    failures: [
      ...brokenFiles.map(({ name }) => relative(root, name)),
      ...result.testResults.flatMap(({ name, assertionResults }) =>
        assertionResults
          .filter(({ status }) => status === 'failed')
          .map(({ fullName, failureMessages }) => {
            const [why = ''] = (failureMessages[0] ?? '').split('\n')
            return `${relative(root, name)}: ${fullName}: ${why.slice(0, shownCharacters)}`
          }),
      ),
    ],
  }
}

function tail(output: string): string {
  const lines = output.trimEnd().split('\n')
  const cut = lines.length - shownLines
  if (cut <= 0) return lines.join('\n')
  return [`(the first ${cut} lines are left out)`, ...lines.slice(cut)].join('\n')
}
