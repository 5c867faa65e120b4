import { fileURLToPath } from 'node:url'
import { configDefaults, defineConfig } from 'vitest/config'
import { LONG_TESTS } from './test/long-tests.ts'
import { deadline } from './test/support/headroom.ts'

// Hundreds of test processes load the same sources. The cache spares them type stripping and compilation.
process.env['NODE_COMPILE_CACHE'] ??= fileURLToPath(new URL('node_modules/.cache/compiled', import.meta.url))

/** The longest that one test, or one hook, may take, in milliseconds. It scales as the waits inside a test do. */
const limit = deadline(60_000)

/** Its 48 processes need both cores. Beside another heavy file, they miss its bounds on detection times. */
const STORM = 'test/hosts/storm.test.ts'

export default defineConfig({
  test: {
    pool: 'forks',
    globalSetup: 'test/support/global-setup.ts',
    testTimeout: limit,
    hookTimeout: limit,
    retry: 0,
    tags: [{ name: 'quick', description: 'A test of a long file that npm test runs too, to cover its feature.' }],
    // the sources run on Node's own type stripping, as they do for a person and in the children that tests start
    experimental: { viteModuleRunner: false },
    projects: [
      {
        extends: true,
        test: {
          name: 'quick',
          include: ['test/**/*.test.ts', 'examples/**/*.test.ts'],
          exclude: [...configDefaults.exclude, ...LONG_TESTS],
          // More than the cores, because these tests often wait.
          maxWorkers: 3,
          sequence: { groupOrder: 0 },
        },
      },
      {
        extends: true,
        test: {
          name: 'long',
          include: LONG_TESTS,
          exclude: [...configDefaults.exclude, STORM],
          maxWorkers: 2,
          sequence: { groupOrder: 1 },
        },
      },
      { extends: true, test: { name: 'storm', include: [STORM], sequence: { groupOrder: 2 } } },
    ],
  },
})
