// Builds the package: plain tsc output, and the boot bundle beside it.
//
//   node scripts/build.ts [folder]     dist by default
import { execFileSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { writeBootBundle } from './boot-bundle.ts'
import { writeDashboardPage } from './dashboard-page.ts'
import { writeQuickAnswers } from './quick-answers/quick-answers.ts'
import { writeRequireEntries } from './require-entries.ts'
import { root } from './run-command.ts'
import { writeWebBundle } from './web-bundle.ts'

const dist = resolve(root, process.argv[2] ?? 'dist')
const tsc = join(root, 'node_modules', 'typescript', 'bin', 'tsc')

// Files that tsc no longer writes must not be packed.
if (process.argv[2] === undefined) rmSync(dist, { recursive: true, force: true })
execFileSync(process.execPath, [tsc, '-p', join(root, 'tsconfig.build.json'), '--outDir', dist], { stdio: 'inherit' })
writeRequireEntries(dist)
await writeWebBundle(join(dist, 'web', 'bundle'))
await writeBootBundle(dist, '.js', join(dist, 'boot'))
await writeQuickAnswers(dist, join(dist, 'boot', 'quick'))
await writeDashboardPage(join(dist, 'boot', 'dashboard'))
