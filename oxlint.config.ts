import { defineConfig, type OxlintOverride } from 'oxlint'

const CLOCK = "The core's only clock is its argument `now`."
const RANDOM = "The core's only randomness is its argument `rng`."
const SYNCHRONOUS = 'The core is synchronous.'

/** The globals that discovery's pure core may not use, by the reason. */
const IMPURE = {
  [CLOCK]: ['Date', 'performance', 'Intl'],
  [RANDOM]: ['crypto'],
  [SYNCHRONOUS]: ['Promise', 'queueMicrotask'],
  'Return a timer effect: the shell owns the timers.': ['setTimeout', 'setInterval', 'setImmediate', 'AbortSignal'],
  'The core does no I/O, and reads nothing of its surroundings.': ['process', 'console', 'fetch'],
}

/** `npm test` leaves the rules that need types to CI, because they take most of the time. */
const typeAware = process.env['LINT_WITHOUT_TYPES'] === undefined

const VALIBOT = { regex: '^valibot$', message: 'Use node/input/shapes.ts, which bounds the work on refused values.' }

/** The readers of stored formats, the two files that define this release and the floor, and what is no part of the product. */
const MAY_NAME_RELEASES = [
  'deploy/records/upgrade-record.ts',
  'durable/store/{timer-status,postgres/layout,postgres/schema}.ts',
  'durable/workflow/{format/journal,format/old-clients,queue/migrate-tenants,replay/older-orders}.ts',
  'features/code/{cache/trees,copies/fill-copy}.ts',
  'node/system/{version,release-floor}.ts',
  '{test,bench,scripts}/**',
]

/** Forbids relative imports from these top folders. */
function forbid(folders: readonly string[], message: string): object {
  return { regex: `^(\\.\\./)+(${folders.join('|')})(/|\\.ts$)`, message }
}

/** A later override replaces an earlier one's patterns. */
function restrictImports(files: string, patterns: readonly object[]): OxlintOverride {
  return {
    files: [files],
    rules: { 'no-restricted-imports': ['error', { patterns: [...patterns, VALIBOT] }] },
  } as OxlintOverride
}

export default defineConfig({
  plugins: ['eslint', 'typescript', 'unicorn', 'oxc', 'import', 'promise', 'vitest'],
  jsPlugins: ['./scripts/lint-plugin.ts'],
  env: { builtin: true, node: true },
  options: { typeAware, denyWarnings: true, reportUnusedDisableDirectives: typeAware ? 'error' : 'off' },
  categories: { correctness: 'error' },
  ignorePatterns: ['dist', 'coverage'],
  rules: {
    'typescript/no-floating-promises': 'error',
    'typescript/no-misused-promises': 'error',
    'typescript/no-explicit-any': 'error',
    'typescript/consistent-type-imports': 'error',
    'greenroom/import-order': 'error',
    'greenroom/no-release-numbers': 'error',
    'greenroom/one-effect': 'error',
    'import/no-cycle': ['error', { ignoreTypes: false }],
    'no-unused-vars': ['error', { argsIgnorePattern: '^_', varsIgnorePattern: '^_' }],
    'vitest/expect-expect': 'off',
    'vitest/require-mock-type-parameters': 'off',
  },
  overrides: [
    restrictImports('**', []),
    { files: MAY_NAME_RELEASES, rules: { 'greenroom/no-release-numbers': 'off' } },
    restrictImports('web/**', [
      { regex: '^node:', message: 'web/ runs in browsers.' },
      forbid(
        [
          'discovery',
          'telemetry',
          'nursery',
          'features',
          'deploy',
          'startup',
          'testing',
          'cli',
          'index',
          'examples',
          'bench',
          'test',
          'scripts',
        ],
        'web/ runs in browsers: it may import from patterns/topic, durable/, rpc/ and node/ only.',
      ),
    ]),
    restrictImports('examples/**', [
      forbid(
        [
          'node',
          'rpc',
          'discovery',
          'telemetry',
          'nursery',
          'features',
          'patterns',
          'durable',
          'deploy',
          'startup',
          'cli',
          'web',
          'bench',
          'test',
          'scripts',
          'testing',
          'index',
        ],
        "An example imports from 'greenroom', as its reader would.",
      ),
    ]),
    restrictImports('examples/in-clone/*', []),
    { files: ['test/**'], rules: { 'greenroom/scaled-timeouts': 'error', 'no-restricted-imports': 'off' } },
    // A fixture may run outside the checkout.
    { files: ['test/**/fixtures/**'], rules: { 'greenroom/scaled-timeouts': 'off' } },
    restrictImports('discovery/core/**', [
      forbid(['rpc'], 'The pure core knows no calls.'),
      {
        regex: '^[^.]',
        message: 'The pure core has no clock, no randomness and no I/O. The shell carries out its effects.',
      },
    ]),
    {
      files: ['discovery/core/**'],
      rules: {
        'no-restricted-globals': [
          'error',
          {
            globals: Object.entries(IMPURE).flatMap(([message, names]) => names.map((name) => ({ name, message }))),
            checkGlobalObject: true,
          },
        ],
        'no-restricted-properties': ['error', { object: 'Math', property: 'random', message: RANDOM }],
        'oxc/no-async-await': 'error',
        'typescript/no-restricted-types': [
          'error',
          {
            types: {
              Promise: { message: SYNCHRONOUS },
              PromiseLike: { message: SYNCHRONOUS },
              Date: { message: CLOCK },
            },
          },
        ],
      },
    },
  ],
})
