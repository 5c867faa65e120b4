// Runs the tests and examples of the last release against this build. They stand for the programs of that release.
//
//   npm run test:released             all of them
//   npm run test:released -- streams  only the files whose path has a word
import { execFileSync } from 'node:child_process'
import { cpSync, globSync, mkdtempDisposableSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, sep } from 'node:path'
import { deadline } from '../test/support/headroom.ts'
import { LAST_RELEASE } from '../test/support/last-release.ts'
import { root, runCommand } from './run-command.ts'
import { listFiles } from './tests/checkout.ts'
import { readReport } from './tests/read-report.ts'
import { KNOWN_FAILURES } from './tests/released-failures.ts'
import { CI_TIERS, tierOf } from './tests/tiers.ts'

/** The paths that come from the release. Its tests compare the output of examples with its manual. */
const RELEASED_PATHS = ['test', 'examples', 'docs', 'README.md']

/** The tests of the examples. They run in every tier, because some examples are only in the release tier. */
const EXAMPLES = '{examples,test/examples}/**/*.test.ts'

/** The tests of what a program uses, in the tiers of CI. A name without a further dot is in the quick tier. */
const SUBJECTS = [
  'test/nursery/{.,blocks,mesh,spawn,supervision}/*.test.ts',
  'test/nursery/runtime/drain*.test.ts',
  'test/node/scopes/*.test.ts',
  'test/rpc/{callee,caller,functions,streams}/*.test.ts',
  'test/patterns/operators/*.test.ts',
  'test/testing/*.test.ts',
  'test/patterns/{.,pool,service,topic}/+([^.]).test.ts',
  'test/durable/{.,fields,timers,workflow,workflow/queue}/+([^.]).test.ts',
]

const parts = process.argv.slice(2)
if ((await countFailures()) > 0) {
  console.log('Mend each, or list it in docs/operations/upgrading.md and scripts/tests/released-failures.ts.')
  process.exitCode = 1
}

async function countFailures(): Promise<number> {
  using temporary = mkdtempDisposableSync(join(tmpdir(), 'greenroom-released-'))
  const folder = temporary.path
  combine(folder)
  addSpecialistNames(folder)
  writeRunnerConfig(folder, KNOWN_FAILURES)
  const report = join(folder, 'report.json')
  const reporters = ['--reporter=default', '--reporter=json', `--outputFile.json=${report}`]
  // Every file loads the library anew. The cache spares it type stripping and compilation.
  const env = { NODE_COMPILE_CACHE: join(folder, 'compiled') }
  // Hosts look for modules in their working directory, so it must have the release's fixtures.
  await runCommand('vitest', ['run', ...reporters], Infinity, { live: true, env, cwd: folder })
  const { passed, skipped, failures } = readReport(report, folder)
  if (passed + failures.length === 0) throw new Error(`no test of ${LAST_RELEASE.version} ran`)
  for (const failure of failures) console.log(failure)
  console.log(`${LAST_RELEASE.version}: ${passed} passed, ${failures.length} failed, ${skipped} skipped`)
  return failures.length
}

/** Makes a checkout with this build's sources, also uncommitted ones, and the release's tests and examples. */
function combine(folder: string): void {
  execFileSync('git', ['clone', '--quiet', '--shared', '--no-checkout', root, folder])
  execFileSync('git', ['checkout', '--quiet', LAST_RELEASE.commit, '--', ...RELEASED_PATHS], { cwd: folder })
  const sources = listFiles(root).filter((file) => !RELEASED_PATHS.includes(file.split('/')[0]!))
  for (const file of sources) cpSync(join(root, file), join(folder, file))
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
}

/**
 * The release's tests take the names of two sub-paths from the main entry, so they get an entry that has all three.
 * The library stays as it is, and the examples import it as a user does.
 */
function addSpecialistNames(folder: string): void {
  const entries = ['index', 'observe', 'admin'].map((name) => `export * from '../${name}.ts'\n`)
  // In the bundle, a name of two entries has two bindings, so `export *` would drop it.
  const shared = "export { getConsoleLog, invite, observeMesh } from '../index.ts'\n"
  writeFileSync(join(folder, 'test/index.ts'), entries.join('') + shared)
  for (const file of globSync('test/*/**/*.ts', { cwd: folder })) {
    const path = join(folder, file)
    const toTests = '../'.repeat(file.split(sep).length - 2)
    writeFileSync(path, readFileSync(path, 'utf8').replaceAll(`'../${toTests}index.ts'`, `'${toTests}index.ts'`))
  }
}

/** Each file gets a process of its own, because only its release knows which files may share one. */
function writeRunnerConfig(folder: string, leftOut: readonly string[]): void {
  const subjects = globSync(SUBJECTS, { cwd: folder }).filter((file) => CI_TIERS.includes(tierOf(file)))
  const include = [...globSync(EXAMPLES, { cwd: folder }), ...subjects]
    .filter((file) => !leftOut.includes(file))
    .filter((file) => parts.length === 0 || parts.some((part) => file.includes(part)))
  const test = {
    include,
    testNamePattern: `^${leftOut.map((name) => `(?!.*${RegExp.escape(name)})`).join('')}`,
    maxWorkers: 2,
    globalSetup: 'test/support/global-setup.ts',
    setupFiles: 'test/support/file-setup.ts',
    testTimeout: deadline(60_000),
    hookTimeout: deadline(60_000),
    expect: { poll: { timeout: deadline(1_000) } },
    experimental: { viteModuleRunner: false },
  }
  writeFileSync(join(folder, 'vitest.config.ts'), `export default ${JSON.stringify({ test })}\n`)
}
