import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config'
import { readRunList } from './scripts/tests/run-list.ts'
import { CI_TIERS, testFiles, type Tier, tierOf, TIERS } from './scripts/tests/tiers.ts'
import { groupFiles } from './scripts/tests/worker-groups.ts'
import { deadline } from './test/support/headroom.ts'

// Hundreds of test processes load the same sources. The cache spares them type stripping and compilation.
process.env['NODE_COMPILE_CACHE'] ??= fileURLToPath(new URL('node_modules/.cache/compiled', import.meta.url))

/** The longest that one test, or one hook, may take, in milliseconds. It scales as the waits inside a test do. */
const limit = deadline(60_000)

/**
 * Each tier ends before the next begins. Tests spend about a quarter of their time waiting, so three workers fill the two
 * cores of CI. Roots in separate processes give each other 150 ms for a probe and 1.5 s for a lease, so they get fewer.
 * Release tests wait more, and use the `lan` profile. A search loads the machine by itself.
 */
const WORKERS: Record<Tier, number> = { quick: 3, process: 3, cluster: 2, release: 3, ecosystem: 3, search: 1 }

export default defineConfig({
  test: {
    pool: 'forks',
    globalSetup: 'test/support/global-setup.ts',
    setupFiles: 'test/support/file-setup.ts',
    testTimeout: limit,
    hookTimeout: limit,
    expect: { poll: { timeout: deadline(1_000) } },
    retry: 0,
    // the sources run on Node's own type stripping, as they do for a person and in the children that tests start
    experimental: { viteModuleRunner: false },
    projects: [...Map.groupBy(chosenFiles(), tierOf)].flatMap(([tier, files]) => projectsOf(tier, files)),
  },
})

function chosenFiles(): string[] {
  const list = readRunList()
  return list === undefined ? testFiles() : Object.keys(list)
}

/** A worker runs the files of one project only. */
function projectsOf(tier: Tier, files: string[]): TestProjectInlineConfiguration[] {
  const alone = files.filter((file) => hasMarker(file, 'Alone'))
  const long = files.filter((file) => hasMarker(file, 'Long'))
  const others = files.filter((file) => !alone.includes(file) && !long.includes(file))
  // A file of the slow tiers runs long, so its imports matter little.
  const { shared, isolated } = CI_TIERS.includes(tier)
    ? groupFiles(others, import.meta.dirname)
    : { shared: [], isolated: others }
  const together = { maxWorkers: WORKERS[tier], sequence: { groupOrder: 2 * TIERS.indexOf(tier) } }
  const afterwards = { maxWorkers: 1, sequence: { groupOrder: together.sequence.groupOrder + 1 } }
  // Projects run in the order of their names. The first group is the largest and goes last, so no worker ends up idle.
  const projects = [
    { name: `${tier}-early`, include: long, isolate: true, ...together },
    { name: `${tier}-isolated`, include: isolated, isolate: true, ...together },
    ...shared.toReversed().map((include, index) => ({
      name: `${tier}-shared-${String(index + 1).padStart(2, '0')}`,
      include,
      isolate: false,
      ...together,
    })),
    { name: `${tier}-alone`, include: alone, isolate: true, ...afterwards },
  ]
  return projects.filter(({ include }) => include.length > 0).map((test) => ({ extends: true, test }))
}

function hasMarker(file: string, marker: 'Alone' | 'Long'): boolean {
  return new RegExp(`^// ${marker}: `, 'm').test(readFileSync(new URL(file, import.meta.url), 'utf8'))
}
