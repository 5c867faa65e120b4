// Runs the tests that earlier releases came with against this build. They stand for the programs of those releases.
//
//   npm run test:released                   every release from 0.6.0 on
//   npm run test:released -- 0.7.0 streams  one release, and only the files whose path has a word
import { execFileSync } from 'node:child_process'
import { cpSync, globSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Release, RELEASES, releasesSince } from '../test/support/released.ts'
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

const words = process.argv.slice(2)
const named = releasesSince('0.6.0').filter((release) => words.includes(release))
const parts = words.filter((word) => !(word in RELEASES))
let failed = 0
for (const release of named.length > 0 ? named : releasesSince('0.6.0')) failed += await tryRelease(release)
if (failed > 0) {
  console.log('Mend each, or list it in docs/operations/upgrading.md and scripts/tests/released-failures.ts.')
  process.exitCode = 1
}

/** Returns the number of failures. */
async function tryRelease(release: Release): Promise<number> {
  const folder = mkdtempSync(join(tmpdir(), 'greenroom-released-'))
  try {
    combine(folder, release)
    const report = join(folder, 'report.json')
    writeRunnerConfig(folder, knownFailuresOf(release))
    const reporters = ['--reporter=json', `--outputFile.json=${report}`]
    const { output } = await runCommand('vitest', ['run', '--root', folder, ...reporters], Infinity)
    const { passed, skipped, failures } = readReport(report, folder)
    if (passed + failures.length === 0) throw new Error(`no test of ${release} ran:\n${output}`)
    for (const failure of failures) console.log(failure)
    console.log(`${release}: ${passed} passed, ${failures.length} failed, ${skipped} skipped`)
    return failures.length
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

function knownFailuresOf(release: Release): string[] {
  const all = Object.values(KNOWN_FAILURES).flat()
  return all.filter(({ until }) => releasesSince(release).includes(until)).map(({ test }) => test)
}

/** Makes a checkout with this build's sources, also uncommitted ones, and a release's tests. */
function combine(folder: string, release: Release): void {
  execFileSync('git', ['clone', '--quiet', '--shared', '--no-checkout', root, folder])
  execFileSync('git', ['checkout', '--quiet', RELEASES[release], '--', 'test'], { cwd: folder })
  for (const file of listFiles(root)) if (!file.startsWith('test/')) cpSync(join(root, file), join(folder, file))
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
}

/** Each file gets a process of its own, because only its release knows which files may share one. */
function writeRunnerConfig(folder: string, leftOut: readonly string[]): void {
  const include = globSync(SUBJECTS, { cwd: folder })
    .filter((file) => CI_TIERS.includes(tierOf(file)) && !leftOut.includes(file))
    .filter((file) => parts.length === 0 || parts.some((part) => file.includes(part)))
  const test = {
    include,
    testNamePattern: `^(?!.*(${leftOut.map((name) => RegExp.escape(name)).join('|')}))`,
    maxWorkers: 2,
    globalSetup: 'test/support/global-setup.ts',
    setupFiles: 'test/support/file-setup.ts',
    testTimeout: 120_000,
    hookTimeout: 120_000,
    experimental: { viteModuleRunner: false },
  }
  writeFileSync(join(folder, 'vitest.config.ts'), `export default ${JSON.stringify({ test })}\n`)
}
