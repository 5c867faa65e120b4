// Runs the project's checks in order. vitest.config.ts defines the tiers of tests.
//
//   npm test                          the static checks and the quick tier
//   npm test -- --ci                  those, the build, the package, and the process and cluster tiers
//   npm run test:release              every check and every tier
//   npm test -- --only=types,lint     only these checks
//   npm test -- test/rpc              the test files of any tier whose path contains this
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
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
  testResults: {
    name: string
    status: string
    assertionResults: { status: string; fullName: string; failureMessages: string[] }[]
  }[]
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { only: { type: 'string' }, ci: { type: 'boolean' }, release: { type: 'boolean' } },
})
const temporary = mkdtempSync(join(tmpdir(), 'greenroom-check-'))
const report = join(temporary, 'tests.json')

const checks: Record<string, () => Promise<CommandResult>> = {
  types: checkTypes,
  lint: () => runCommand('oxlint', [], toolLimit),
  format: () => runCommand('oxfmt', ['--check'], toolLimit),
  unused: () => runCommand('knip', ['--no-progress'], toolLimit),
  build,
  package: checkPackage,
  tests: runTests,
}

const selection = values.only?.split(',') ?? defaultChecks()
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

function defaultChecks(): string[] {
  if (positionals.length > 0) return ['tests']
  if (values.ci === true || values.release === true) return Object.keys(checks)
  return ['types', 'lint', 'format', 'unused', 'tests']
}

/** The dashboard's page is a project of its own, with the browser's types instead of Node's. */
async function checkTypes(): Promise<CommandResult> {
  const library = await runCommand('tsc', ['-p', 'tsconfig.json'], toolLimit)
  return library.ok ? await runCommand('tsc', ['-p', 'cli/dashboard/page'], toolLimit) : library
}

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

async function runTests(): Promise<CommandResult> {
  const reporters = ['json', 'minimal', './scripts/progress-reporter.ts'].map((name) => `--reporter=${name}`)
  const projects = chosenTiers().map((tier) => `--project=${tier}`)
  const args = ['run', ...reporters, `--outputFile.json=${report}`, ...projects, ...positionals]
  const result = await runCommand('vitest', args, Infinity, true)
  return existsSync(report) ? result : { ...result, ok: false }
}

/** An empty list means every tier. */
function chosenTiers(): string[] {
  if (values.release === true) return []
  if (values.ci === true) return ['quick', 'process', 'cluster']
  return positionals.length > 0 ? [] : ['quick']
}

function readCounts(): Counts {
  const results = existsSync(report) ? (JSON.parse(readFileSync(report, 'utf8')) as Report).testResults : []
  const tests = results.flatMap(({ assertionResults }) => assertionResults)
  const count = (wanted: string): number => tests.filter(({ status }) => status === wanted).length
  // a file that fails outside its tests, like in an import or a hook, counts as one failure, else no number would
  // show it
  const brokenFiles = results.filter(
    (file) => file.status === 'failed' && file.assertionResults.every((test) => test.status !== 'failed'),
  )
  return {
    passed: count('passed'),
    failed: count('failed') + brokenFiles.length,
    skipped: tests.length - count('passed') - count('failed'),
    failures: [
      ...brokenFiles.map(({ name }) => relative(root, name)),
      ...results.flatMap(({ name, assertionResults }) =>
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
