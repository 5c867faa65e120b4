// Runs the project's checks. CONTRIBUTING.md describes the tiers of tests.
//
//   npm test                       types, format, lint without types, and the quick tier
//   npm test -- --ci               every static check, the package, and the test files of CI
//   npm run test:release           the release tier
//   npm run test:ecosystem         the ecosystem tier
//   npm run test:all               every check, and each test file that a release still lacks
//   npm run search                 the search tier, with new seeds
//   npm test -- --only=types,lint  only these checks
//   npm test -- test/rpc           the test files whose path contains this
//   npm test -- --area=entities    the test files of these areas
//   npm test -- --since=main       the test files that the changes since this revision can affect
//   npm test -- --resume           leaves out the test files that have passed on their present inputs
//   npm test -- --list             prints the test files, and runs nothing
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { isAbsolute, join, normalize, relative } from 'node:path'
import { parseArgs } from 'node:util'
import { packedTarball } from '../test/support/installed.ts'
import { endCommands, root, runCommand } from './run-command.ts'
import type { CommandResult } from './run-command.ts'
import { changedSince } from './tests/checkout.ts'
import { CI_BUDGET_SECONDS, ciFiles } from './tests/ci-files.ts'
import { Inputs } from './tests/inputs.ts'
import { type Fingerprints, Journal } from './tests/journal.ts'
import { type Counts, readReport } from './tests/read-report.ts'
import { writeRunList } from './tests/run-list.ts'
import { selectFiles } from './tests/select-files.ts'
import { CI_TIERS, RELEASE_TIERS, testFiles, type Tier, tierOf, TIERS } from './tests/tiers.ts'
import { readTimes } from './tests/times.ts'

/** The longest that one tool may take, in milliseconds. */
const toolLimit = 5 * 60_000
/** How many lines of a failed check's output are shown: the last ones. */
const shownLines = 300
/** How many of the files that a release lacks are named. */
const shownFiles = 30

/** The kinds of run. Each but `quick` has a flag of its name. */
const MODES = {
  quick: { tiers: ['quick'], checks: ['types', 'quick-lint', 'format', 'tests'] },
  ci: { tiers: CI_TIERS, checks: ['types', 'lint', 'format', 'unused', 'package', 'tests'] },
  release: { tiers: ['release'], checks: ['tests'] },
  ecosystem: { tiers: ['ecosystem'], checks: ['tests'] },
  all: { tiers: RELEASE_TIERS, checks: ['types', 'lint', 'format', 'unused', 'build', 'package', 'tests'] },
  search: { tiers: ['search'], checks: ['tests'] },
} as const

type Mode = keyof typeof MODES

interface CheckResult extends CommandResult {
  /** Set by the tests. */
  readonly counts?: Counts
}

const checks: Record<string, () => Promise<CheckResult>> = {
  types: checkTypes,
  lint: () => runCommand('oxlint', [], toolLimit),
  'quick-lint': () => runCommand('oxlint', [], toolLimit, { env: { LINT_WITHOUT_TYPES: '1' } }),
  format: () => runCommand('oxfmt', ['--check'], toolLimit),
  unused: () => runCommand('knip', ['--no-progress'], toolLimit),
  build: () => runCommand('node', ['scripts/build.ts'], toolLimit),
  package: checkPackage,
  tests: runTests,
  passes: () => Promise.resolve(checkPasses()),
}

const { values, positionals } = orExit(() =>
  parseArgs({
    allowPositionals: true,
    options: {
      only: { type: 'string' },
      ci: { type: 'boolean' },
      release: { type: 'boolean' },
      ecosystem: { type: 'boolean' },
      all: { type: 'boolean' },
      search: { type: 'boolean' },
      area: { type: 'string', multiple: true },
      since: { type: 'string' },
      resume: { type: 'boolean' },
      list: { type: 'boolean' },
    },
  }),
)
const areas = (values.area ?? []).flatMap((list) => list.split(','))
const namesFiles = positionals.length > 0 || areas.length > 0 || values.since !== undefined
const mode = orExit(chosenMode)
const selection = orExit(chosenChecks)
const releaseFiles = testFiles().filter((file) => RELEASE_TIERS.includes(tierOf(file)))
const chosenFiles = orExit(chooseFiles)
const results = new Map<string, CheckResult>()
let interrupted = false

if (values.list === true) for (const file of Object.keys(filesToRun())) console.log(file)
else await main()

async function main(): Promise<void> {
  process.on('SIGINT', interrupt)
  process.on('SIGTERM', interrupt)
  await runChecks()
  printSummary()
  if (interrupted) process.exitCode = 130
  else if (failedChecks().length > 0) process.exitCode = 1
}

function interrupt(): void {
  interrupted = true
  endCommands()
}

/** Reads a part of the command line. A mistake there is printed without a stack. */
function orExit<T>(read: () => T): T {
  try {
    return read()
  } catch (error) {
    console.error((error as Error).message)
    process.exit(2)
  }
}

function chosenMode(): Mode {
  const modes = (Object.keys(MODES) as Mode[]).filter((name) => name in values)
  if (modes.length > 1) throw new Error(`Give only one of --${modes.join(' and --')}. npm run test:all has every tier.`)
  return modes[0] ?? 'quick'
}

function chosenChecks(): readonly string[] {
  if (values.only === undefined) return namesFiles ? ['tests'] : MODES[mode].checks
  const all = Object.keys(checks)
  const names = values.only.split(',')
  const unknown = names.filter((name) => !all.includes(name))
  if (unknown.length > 0)
    throw new Error(`There is no check named ${unknown.join(', ')}: choose from ${all.join(', ')}.`)
  return names
}

function chooseFiles(): string[] {
  if (mode === 'ci' && !namesFiles) return ciFiles(root, releaseFiles, readTimes())
  const files = selectFiles(testFiles(), { tiers: chosenTiers(), areas, parts: positionals.map(fromRoot) })
  if (values.since === undefined) return files
  const changed = changedSince(root, values.since)
  return new Inputs(root, changed).affectedBy(changed, files)
}

function chosenTiers(): readonly Tier[] {
  if (mode !== 'quick' || !namesFiles) return MODES[mode].tiers
  // A search takes long, so a part of a path selects one only by naming its tier.
  return positionals.some((part) => part.includes('.search')) ? TIERS : RELEASE_TIERS
}

/** Shells complete paths as `./test/rpc`, and editors copy them whole. */
function fromRoot(part: string): string {
  return (isAbsolute(part) ? relative(root, part) : normalize(part)).replaceAll('\\', '/')
}

/** No tool keeps both cores busy, so they run at once. The tests wait for them, because tests have timeouts. */
async function runChecks(): Promise<void> {
  await Promise.all(selection.filter((name) => name !== 'tests').map(runCheck))
  if (!selection.includes('tests') || interrupted) return
  await runCheck('tests')
  if (mode === 'ci' && !namesFiles) printLeftOut()
  if (mode === 'all' && !namesFiles) await runCheck('passes')
}

async function runCheck(name: string): Promise<void> {
  const started = performance.now()
  const result = await checks[name]!()
  printResult(name, result, performance.now() - started)
  results.set(name, result)
}

function printResult(name: string, { ok, output, counts }: CheckResult, ms: number): void {
  const seconds = (ms / 1000).toFixed(1).padStart(6)
  const remark =
    counts === undefined ? '' : `  ${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped`
  console.log(`${ok ? 'ok    ' : 'FAILED'} ${name.padEnd(10)} ${seconds} s${remark}`)
  if (!ok) console.log(tail(output))
}

function failedChecks(): string[] {
  return [...results].filter(([, { ok }]) => !ok).map(([name]) => name)
}

function printSummary(): void {
  const { passed = 0, failed = 0, failures = [] } = results.get('tests')?.counts ?? {}
  for (const failure of failures) console.log(failure)
  if (failedChecks().length > 0) console.log(`failed: ${failedChecks().join(', ')}`)
  if (interrupted) console.log('To continue, run the same command with --resume.')
  if (mode === 'search' && failed > 0) console.log('To replay a seed, run TEST_SEED=<seed> npm run search -- <file>.')
  if (selection.includes('tests')) console.log(`${passed} passed, ${failed} failed`)
}

/** The dashboard's page is a project of its own, with the browser's types instead of Node's. */
async function checkTypes(): Promise<CommandResult> {
  const library = await runCommand('tsc', ['-p', 'tsconfig.json'], toolLimit)
  return library.ok ? await runCommand('tsc', ['-p', 'cli/dashboard/page'], toolLimit) : library
}

/** Checks the tarball that the tests install, so that a run builds and packs only once. */
async function checkPackage(): Promise<CommandResult> {
  let file: string
  try {
    file = await packedTarball()
  } catch (error) {
    return { ok: false, output: (error as Error).message }
  }
  const publint = await runCommand('publint', ['run', file, '--strict'], toolLimit)
  const attw = await runCommand('attw', [file, '--profile', 'esm-only', '--format', 'ascii'], toolLimit)
  return { ok: publint.ok && attw.ok, output: `${publint.output}\n${attw.output}` }
}

async function runTests(): Promise<CheckResult> {
  const files = filesToRun()
  const count = Object.keys(files).length
  const kept = values.resume === true ? `; ${chosenFiles.length - count} more have passed on their present inputs` : ''
  console.log(`test files to run: ${count}${kept}`)
  return count === 0 ? { ok: true, output: '' } : await runVitest(files)
}

function filesToRun(): Fingerprints {
  const files = new Inputs(root).fingerprints(chosenFiles)
  if (values.resume !== true) return files
  const lacking = new Journal().lacking(files)
  return Object.fromEntries(Object.entries(files).filter(([file]) => lacking.has(file)))
}

async function runVitest(files: Fingerprints): Promise<CheckResult> {
  using temporary = mkdtempDisposableSync(join(tmpdir(), 'greenroom-check-'))
  const report = join(temporary.path, 'tests.json')
  const env = writeRunList(join(temporary.path, 'files.json'), files)
  const reporters = ['json', 'minimal', './scripts/tests/progress-reporter.ts'].map((name) => `--reporter=${name}`)
  const args = ['run', ...reporters, `--outputFile.json=${report}`]
  const { ok } = await runCommand('vitest', args, Infinity, { live: true, env })
  const counts = readReport(report)
  if (counts.passed + counts.failed === 0) return { ok: false, output: 'No test ran.', counts }
  return { ok: ok && counts.failed === 0, output: '', counts }
}

function printLeftOut(): void {
  const leftOut = releaseFiles.filter((file) => CI_TIERS.includes(tierOf(file)) && !chosenFiles.includes(file))
  console.log(`${leftOut.length} process and cluster files did not fit into ${CI_BUDGET_SECONDS / 60} CPU minutes.`)
  console.log('A release needs them. To run them: npm test -- --resume .process. .cluster.')
}

/** Checks that every file of a release has a pass. It reads the inputs anew, since they may change during a run. */
function checkPasses(): CommandResult {
  const lacking = new Journal().lacking(new Inputs(root).fingerprints(releaseFiles))
  const count = lacking.size === 0 ? 'All' : `${releaseFiles.length - lacking.size} of`
  console.log(`${count} ${releaseFiles.length} test files have a pass on their present inputs.`)
  const lines = [...lacking].slice(0, shownFiles).map(([file, result]) => `${result}: ${file}`)
  if (lacking.size > shownFiles) lines.push('For the whole list: npm run test:all -- --list')
  return { ok: lacking.size === 0, output: lines.join('\n') }
}

function tail(output: string): string {
  const lines = output.trimEnd().split('\n')
  const cut = lines.length - shownLines
  if (cut <= 0) return lines.join('\n')
  return [`(the first ${cut} lines are left out)`, ...lines.slice(cut)].join('\n')
}
