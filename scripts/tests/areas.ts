// The areas of the product, and the files that lie outside them. inputs.ts makes a test file's inputs from these tables.

export interface Area {
  /** Parts of the paths of its test files. Every test file is in at least one area. */
  readonly tests: readonly string[]
  /** Its folders and files. A source in no area is part of the core, so the core's areas list none. */
  readonly sources?: readonly string[]
  /** Shows that another area's test uses this one, through a public name, an option or a command. */
  readonly words?: RegExp
}

export const AREAS: Readonly<Record<string, Area>> = {
  entities: {
    tests: ['/durable/', 'entit', 'package/last-release', 'package/tutorial', 'test/stored/'],
    sources: ['durable/', 'cli/durable/', 'store.ts', 'testing/store-contract/'],
    words: /\bentit(y|ies)|Entit(y|ies)|[wW]orkflow|--store\b|GREENROOM_STORE|\bstore: |('|greenroom )runs\b/,
  },
  deploy: {
    tests: [
      'deploy',
      '/ship',
      'features/code/',
      'features/hosting/',
      'package/tutorial',
      'package/recipes',
      'package/machines',
      'package/install-host',
      'package/last-release',
      'package/troubleshooting',
      'stored/hosts',
    ],
    sources: ['deploy/', 'features/code/', 'cli/deploy/'],
    words: /(?<!,)deploy|\bship|allowCode|allow-code|deferReady/,
  },
  patterns: {
    tests: [
      'pool',
      'service',
      'topic',
      'patterns/live/',
      'patterns/keys/',
      'patterns/operators',
      'patterns/model/',
      'patterns/program/',
      'patterns/signals',
      'patterns/late-cancel',
      'package/patterns',
    ],
    sources: ['patterns/'],
    words:
      /openPool|startPool|\bservice\b|\btopic|\bpresence[(<]|sharedMap|\bsharded\(|mapConcurrent|runProcess|(?<!\.)\b(batch|merge|share)\(|('|greenroom )(publish|subscribe|nng)\b/,
  },
  calls: { tests: ['test/rpc/', 'test/node/'] },
  nursery: { tests: ['test/nursery/', 'test/startup/', 'hosts/placement'] },
  discovery: { tests: ['test/discovery/', 'test/simulator/', 'features/joining/', 'package/many-programs'] },
  hosts: { tests: ['test/hosts/', 'node/network/', 'package/transports'] },
  guests: {
    tests: [
      'guest',
      'grant',
      'features/gateway/',
      'features/pages/',
      'test/web/',
      'package/web',
      'package/tutorial',
      'package/chat-pages',
      'package/page-servers',
    ],
    sources: [
      'features/gateway/',
      'features/guest/',
      'features/pages/',
      'features/grant-admin/',
      'cli/features/grant-admin/',
    ],
    words: /[gG]uest|[gG]ateway|[gG]rant|machineId|acceptPages/,
  },
  web: { tests: ['test/web/', 'package/web'], sources: ['web/'], words: /(greenroom|dist)\/web/ },
  observing: {
    tests: ['observer', 'history', 'debug', 'chaos', 'telemetry', 'metrics', 'dashboard', 'watch', 'cli/demo/'],
    sources: [
      'features/history/',
      'features/debug/',
      'features/chaos/',
      'features/metrics/',
      'cli/features/history/',
      'cli/features/debug/',
      'cli/features/chaos/',
      'cli/dashboard/',
      'cli/demo/',
      'cli/watch/',
    ],
    words:
      /[hH]istory|explainActor|[cC]haos|[mM]etrics|dashboard|breakpoint|-debug|allowDebug|\bdebug: |('|greenroom )(debug|attach|profile|heap|watch|why|logs)\b/,
  },
  command: {
    tests: ['test/cli/', 'command'],
    sources: ['cli/'],
    words: /\bgreenroom [a-z]|bin\/greenroom|'greenroom'[,)\]]|cli\/index/,
  },
  package: { tests: ['test/package/', 'startup/bundle/', 'released'] },
  project: { tests: ['test/bench/', 'test/docs/', 'examples/', 'test/scripts/', 'test/support/', 'test/testing/'] },
}

/** Tests, texts and tools. Such a file is an input only of the tests that name it. */
const NO_SOURCES = [
  /^(test|docs|examples|bench|\.ci|\.github)\//,
  /^scripts\/(check|tests|released-tests|docs|record|screenshot|import-order|lint-plugin|complete-lockfile)/,
  /^([^/]+\.(md|txt)|LICENSE|knip\.json|oxlint\.config\.ts|\.oxfmtrc\.json|\.editorconfig)$/,
]

/** Parts of the paths of tests that list, compile or bundle the sources of all areas. */
export const READ_ALL_SOURCES: readonly string[] = [
  'test/cli/command.',
  'test/cli/program.',
  'test/cli/usage.',
  'test/cli/commands/completion.',
  'test/features/code/scan/against-node.',
  'test/nursery/process/child-entry.',
  'test/package/dependencies.',
  'test/package/launchers.',
  'test/package/node-versions.',
  'test/package/quick-answers.',
  'test/package/released-names.',
  'test/startup/bundle/',
]

/** Parts of the paths of tests that search the whole checkout. */
export const READ_ALL_FILES: readonly string[] = [
  'test/docs/',
  'test/examples/examples.test',
  'test/package/pack.',
  'test/scripts/project.',
]

export function isSource(path: string): boolean {
  return !NO_SOURCES.some((pattern) => pattern.test(path))
}

/** The first area that lists this source. A `feature.ts` is in none, because every actor runs it at its start. */
export function areaOfSource(path: string): Area | undefined {
  if (path.endsWith('feature.ts')) return undefined
  return Object.values(AREAS).find(({ sources = [] }) => sources.some((source) => path.startsWith(source)))
}

/**
 * Whether a file of the core is an input of the ecosystem tier. Other people's software does not see the lowest layers,
 * and a new version in package.json still makes that tier run once for each release.
 */
export function concernsEcosystem(path: string): boolean {
  return !/^(node|rpc|discovery)\//.test(path)
}

/** Whether a file is an input of every test, as the lower layers, the build and the lockfile are. */
export function isCore(path: string): boolean {
  return isSource(path) && areaOfSource(path) === undefined
}
