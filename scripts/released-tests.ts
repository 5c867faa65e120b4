// Runs the tests that the last release came with against this build. They stand for the programs of that release.
//
//   npm run test:released             all of them
//   npm run test:released -- streams  only the files whose path has a word
import { execFileSync } from 'node:child_process'
import { appendFileSync, cpSync, globSync, mkdtempDisposableSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { LAST_RELEASE } from '../test/support/last-release.ts'
import { root, runCommand } from './run-command.ts'
import { listFiles } from './tests/checkout.ts'
import { readReport } from './tests/read-report.ts'
import { KNOWN_FAILURES } from './tests/released-failures.ts'
import { CI_TIERS, tierOf } from './tests/tiers.ts'

/** The tests of nurseries, claims, supervisors, calls and streams. */
const SUBJECTS = [
  'test/nursery/{.,blocks,mesh,spawn,supervision}/*.test.ts',
  'test/nursery/runtime/drain*.test.ts',
  'test/node/scopes/*.test.ts',
  'test/rpc/{callee,caller,functions,streams}/*.test.ts',
  'test/patterns/operators/*.test.ts',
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
  writeRunnerConfig(folder, Object.values(KNOWN_FAILURES).flat())
  const report = join(folder, 'report.json')
  const reporters = ['--reporter=json', `--outputFile.json=${report}`]
  const { output } = await runCommand('vitest', ['run', '--root', folder, ...reporters], Infinity)
  const { passed, skipped, failures } = readReport(report, folder)
  if (passed + failures.length === 0) throw new Error(`no test of ${LAST_RELEASE.version} ran:\n${output}`)
  for (const failure of failures) console.log(failure)
  console.log(`${LAST_RELEASE.version}: ${passed} passed, ${failures.length} failed, ${skipped} skipped`)
  return failures.length
}

/** Makes a checkout with this build's sources, also uncommitted ones, and the release's tests. */
function combine(folder: string): void {
  execFileSync('git', ['clone', '--quiet', '--shared', '--no-checkout', root, folder])
  execFileSync('git', ['checkout', '--quiet', LAST_RELEASE.commit, '--', 'test'], { cwd: folder })
  for (const file of listFiles(root)) if (!file.startsWith('test/')) cpSync(join(root, file), join(folder, file))
  // The last release's tests take the names of these sub-paths from the main entry.
  appendFileSync(join(folder, 'index.ts'), "export * from './observe.ts'\nexport * from './admin.ts'\n")
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
}

/** Each file gets a process of its own, because only its release knows which files may share one. */
function writeRunnerConfig(folder: string, leftOut: readonly string[]): void {
  const include = globSync(SUBJECTS, { cwd: folder })
    .filter((file) => CI_TIERS.includes(tierOf(file)) && !leftOut.includes(file))
    .filter((file) => parts.length === 0 || parts.some((part) => file.includes(part)))
  const test = {
    include,
    testNamePattern: `^${leftOut.map((name) => `(?!.*${RegExp.escape(name)})`).join('')}`,
    maxWorkers: 2,
    globalSetup: 'test/support/global-setup.ts',
    setupFiles: 'test/support/file-setup.ts',
    testTimeout: 120_000,
    hookTimeout: 120_000,
    experimental: { viteModuleRunner: false },
  }
  writeFileSync(join(folder, 'vitest.config.ts'), `export default ${JSON.stringify({ test })}\n`)
}
