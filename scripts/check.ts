// Runs the project's checks. CONTRIBUTING.md describes the tiers of tests.
//
//   npm test                                  the static checks and the quick tier
//   npm test -- --ci                          those, the package, and the process and cluster tiers
//   npm run test:release                      every check, and the release tier
//   npm run test:release -- --ci              the tiers of CI as well
//   npm run test:release -- --area=entities   the test files of these areas, also those of CI
//   npm run test:release -- --resume          leaves out the test files that have passed at this commit
//   npm run search                            the search tier, with new seeds
//   npm test -- --only=types,lint             only these checks
//   npm test -- test/rpc                      the test files of any tier whose path contains this
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { isAbsolute, join, normalize, relative } from 'node:path'
import { parseArgs } from 'node:util'
import { packedTarball } from '../test/support/installed.ts'
import { endCommands, root, runCommand } from './run-command.ts'
import type { CommandResult } from './run-command.ts'
import { Journal } from './tests/journal.ts'
import { type Counts, readReport } from './tests/read-report.ts'
import { selectFiles } from './tests/select-files.ts'
import { testedCommit } from './tests/tested-commit.ts'
import { CI_TIERS, FILES_VARIABLE, RELEASE_TIERS, testFiles, type Tier, TIERS } from './tests/tiers.ts'

/** The longest that one tool may take, in milliseconds. */
const toolLimit = 5 * 60_000
/** How many lines of a failed check's output are shown: the last ones. */
const shownLines = 300

interface CheckResult extends CommandResult {
  /** Set by the tests. */
  readonly counts?: Counts
}

const checks: Record<string, () => Promise<CheckResult>> = {
  types: checkTypes,
  lint: () => runCommand('oxlint', [], toolLimit),
  format: () => runCommand('oxfmt', ['--check'], toolLimit),
  unused: () => runCommand('knip', ['--no-progress'], toolLimit),
  build: () => runCommand('node', ['scripts/build.ts'], toolLimit),
  package: checkPackage,
  tests: runTests,
}

const { values, positionals } = orExit(() =>
  parseArgs({
    allowPositionals: true,
    options: {
      only: { type: 'string' },
      ci: { type: 'boolean' },
      release: { type: 'boolean' },
      ecosystem: { type: 'boolean' },
      search: { type: 'boolean' },
      area: { type: 'string', multiple: true },
      resume: { type: 'boolean' },
    },
  }),
)
const areas = (values.area ?? []).flatMap((list) => list.split(','))
const namesFiles = positionals.length > 0 || areas.length > 0
const selection = orExit(chosenChecks)
const chosenFiles = orExit(() =>
  selectFiles(testFiles(), { tiers: chosenTiers(), areas, parts: positionals.map(fromRoot) }),
)
const temporary = mkdtempSync(join(tmpdir(), 'greenroom-check-'))

let interrupted = false
for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.on(signal, () => {
    interrupted = true
    endCommands()
  })
}

const results = new Map<string, CheckResult>()
await runChecks()
rmSync(temporary, { recursive: true, force: true })
printSummary()
if (interrupted) process.exitCode = 130
else if (failedChecks().length > 0) process.exitCode = 1

/** Reads a part of the command line. A mistake there is printed without a stack. */
function orExit<T>(read: () => T): T {
  try {
    return read()
  } catch (error) {
    console.error((error as Error).message)
    process.exit(2)
  }
}

function chosenChecks(): string[] {
  const all = Object.keys(checks)
  if (values.only === undefined) {
    if (namesFiles || values.search === true || values.ecosystem === true) return ['tests']
    if (values.release === true) return all
    return ['types', 'lint', 'format', 'unused', ...(values.ci === true ? ['package'] : []), 'tests']
  }
  const names = values.only.split(',')
  const unknown = names.filter((name) => !all.includes(name))
  if (unknown.length > 0)
    throw new Error(`There is no check named ${unknown.join(', ')}: choose from ${all.join(', ')}.`)
  return names
}

function chosenTiers(): readonly Tier[] {
  if (values.search === true) return ['search']
  if (values.ecosystem === true) return ['ecosystem']
  if (values.release === true) return values.ci === true || namesFiles ? RELEASE_TIERS : ['release']
  if (values.ci === true) return CI_TIERS
  // A search takes long, so a part of a path selects one only by naming its tier.
  if (positionals.some((part) => part.includes('.search'))) return TIERS
  return positionals.length > 0 ? RELEASE_TIERS : ['quick']
}

/** Shells complete paths as `./test/rpc`, and editors copy them whole. */
function fromRoot(part: string): string {
  return (isAbsolute(part) ? relative(root, part) : normalize(part)).replaceAll('\\', '/')
}

/** No tool keeps both cores busy, so they run at once. The tests wait for them, because tests have timeouts. */
async function runChecks(): Promise<void> {
  await Promise.all(selection.filter((name) => name !== 'tests').map(runCheck))
  if (selection.includes('tests') && !interrupted) await runCheck('tests')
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
  console.log(`${ok ? 'ok    ' : 'FAILED'} ${name.padEnd(8)} ${seconds} s${remark}`)
  if (!ok) console.log(tail(output))
}

function failedChecks(): string[] {
  return [...results].filter(([, { ok }]) => !ok).map(([name]) => name)
}

function printSummary(): void {
  const { passed = 0, failed = 0, failures = [] } = results.get('tests')?.counts ?? {}
  for (const failure of failures) console.log(failure)
  if (failedChecks().length > 0) console.log(`failed: ${failedChecks().join(', ')}`)
  if (values.release === true && interrupted) console.log('To continue, add --resume to the same command.')
  if (values.search === true && failed > 0)
    console.log('To replay a seed, run TEST_SEED=<seed> npm run search -- <file>.')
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
  const journal = new Journal(join(root, 'node_modules', '.cache', 'test-journal.tsv'), testedCommit(root))
  console.log(`testing ${journal.commit}; the time of each file goes to ${relative(root, journal.path)}`)
  const files = values.resume === true ? withoutPassed(chosenFiles, journal) : chosenFiles
  if (files.length === 0 && chosenFiles.length > 0) return { ok: true, output: '' }
  journal.markPending(files)
  const report = join(temporary, 'tests.json')
  const { ok } = await runVitest(files, journal, report)
  const counts = readReport(report)
  if (counts.passed + counts.failed === 0) return { ok: false, output: 'No test ran.', counts }
  return { ok: ok && counts.failed === 0, output: '', counts }
}

function withoutPassed(files: readonly string[], journal: Journal): string[] {
  const passed = journal.passedFiles()
  const rest = files.filter((file) => !passed.has(file))
  console.log(`${files.length - rest.length} of ${files.length} files have passed at this commit, and are left out.`)
  return rest
}

async function runVitest(files: readonly string[], journal: Journal, report: string): Promise<CommandResult> {
  // The list is too long for the command line of Windows.
  const list = join(temporary, 'files.txt')
  writeFileSync(list, files.join('\n'))
  process.env[FILES_VARIABLE] = list
  journal.passToChildren()
  const reporters = ['json', 'minimal', './scripts/tests/progress-reporter.ts'].map((name) => `--reporter=${name}`)
  return await runCommand('vitest', ['run', ...reporters, `--outputFile.json=${report}`], Infinity, true)
}

function tail(output: string): string {
  const lines = output.trimEnd().split('\n')
  const cut = lines.length - shownLines
  if (cut <= 0) return lines.join('\n')
  return [`(the first ${cut} lines are left out)`, ...lines.slice(cut)].join('\n')
}
