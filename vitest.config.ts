import { fileURLToPath } from 'node:url'
import { configDefaults, defineConfig } from 'vitest/config'
import { deadline } from './test/support/headroom.ts'

// Hundreds of test processes load the same sources. The cache spares them type stripping and compilation.
process.env['NODE_COMPILE_CACHE'] ??= fileURLToPath(new URL('node_modules/.cache/compiled', import.meta.url))

/** The longest that one test, or one hook, may take, in milliseconds. It scales as the waits inside a test do. */
const limit = deadline(60_000)

/**
 * The tiers, in the order in which they run. A file's suffix is its tier, and a file without one is `quick`.
 *
 * No tier has more workers than CI has cores. Roots in separate processes give each other 150 ms for a probe and 1.5 s
 * for a lease, and a neighbour that starts 25 processes can stall them for longer. So those files run alone.
 */
const TIERS = [
  { name: 'quick', workers: 2 },
  { name: 'process', workers: 2 },
  { name: 'cluster', workers: 1 },
  { name: 'release', workers: 1 },
]
const filesOf = (tier: string): string => `{test,examples}/**/*${tier === 'quick' ? '' : `.${tier}`}.test.ts`

export default defineConfig({
  test: {
    pool: 'forks',
    globalSetup: 'test/support/global-setup.ts',
    setupFiles: 'test/support/fast-imports.ts',
    testTimeout: limit,
    hookTimeout: limit,
    retry: 0,
    // the sources run on Node's own type stripping, as they do for a person and in the children that tests start
    experimental: { viteModuleRunner: false },
    projects: TIERS.map(({ name, workers }, groupOrder) => ({
      extends: true,
      test: {
        name,
        include: [filesOf(name)],
        exclude: [...configDefaults.exclude, ...TIERS.slice(groupOrder + 1).map((later) => filesOf(later.name))],
        maxWorkers: workers,
        sequence: { groupOrder },
      },
    })),
  },
})
