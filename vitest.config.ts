import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config'
import { FILES_VARIABLE, testFiles, type Tier, tierOf, TIERS } from './scripts/tests/tiers.ts'
import { groupFiles } from './scripts/tests/worker-groups.ts'
import { deadline } from './test/support/headroom.ts'

// Hundreds of test processes load the same sources. The cache spares them type stripping and compilation.
process.env['NODE_COMPILE_CACHE'] ??= fileURLToPath(new URL('node_modules/.cache/compiled', import.meta.url))

/** The longest that one test, or one hook, may take, in milliseconds. It scales as the waits inside a test do. */
const limit = deadline(60_000)

/**
 * Each tier ends before the next begins. Tests spend about a quarter of their time waiting, so three workers fill the two
 * cores of CI. Roots in separate processes give each other 150 ms for a probe and 1.5 s for a lease, so they get fewer.
 */
const WORKERS: Record<Tier, number> = { quick: 3, process: 3, cluster: 2, release: 1 }

export default defineConfig({
  test: {
    pool: 'forks',
    globalSetup: 'test/support/global-setup.ts',
    setupFiles: 'test/support/file-setup.ts',
    testTimeout: limit,
    hookTimeout: limit,
    retry: 0,
    // the sources run on Node's own type stripping, as they do for a person and in the children that tests start
    experimental: { viteModuleRunner: false },
    projects: [...Map.groupBy(chosenFiles(), tierOf)].flatMap(([tier, files]) => projectsOf(tier, files)),
  },
})

function chosenFiles(): string[] {
  const list = process.env[FILES_VARIABLE]
  return list === undefined ? testFiles() : readFileSync(list, 'utf8').split('\n')
}

/** A worker runs the files of one project only. */
function projectsOf(tier: Tier, files: string[]): TestProjectInlineConfiguration[] {
  // A release file runs for minutes, so its imports do not matter.
  const { shared, isolated } =
    tier === 'release' ? { shared: [], isolated: files } : groupFiles(files, import.meta.dirname)
  const project = (name: string, include: string[], isolate: boolean): TestProjectInlineConfiguration => ({
    extends: true,
    test: {
      name: `${tier}-${name}`,
      include,
      isolate,
      maxWorkers: WORKERS[tier],
      sequence: { groupOrder: TIERS.indexOf(tier) },
    },
  })
  // Projects run in the order of their names. The first group is the largest and goes last, so no worker ends up idle.
  const projects = shared.toReversed().map((group, index) => project(`shared-${index + 1}`, group, false))
  return isolated.length === 0 ? projects : [project('isolated', isolated, true), ...projects]
}
