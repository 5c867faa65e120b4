// The order in which folders may import each other, as a lint rule.
import { extname, join, relative, sep } from 'node:path'

/** From the lowest up. A folder imports only from those before it. Folders in one inner list may import each other. */
type Order = readonly (string | readonly string[])[]

const LAYERS: Order = [
  'node_modules',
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
  'index.ts',
  'testing',
  'cli',
  'web',
  ['examples', 'bench', 'test', 'scripts'],
]

/**
 * A sub-folder that is not listed, such as a new feature's, comes last, and imports no other such folder.
 * A file that is not listed may import from any folder beside it, and be imported by any.
 */
const SUB_FOLDERS: Readonly<Record<string, Order>> = {
  node: ['errors', 'scopes', 'async', 'input', 'system', 'files', 'actor', 'history', 'network'],
  'node/network': [
    'libp2p-internals',
    'transports',
    'security',
    'connections',
    'handoff',
    'nat',
    'routes',
    ['libp2p-node.ts', 'network.ts'],
    'reservations',
  ],
  rpc: ['stats', 'codec', ['wire', 'flow', 'functions', 'access', 'streams'], 'guest', 'tracing', ['callee', 'caller']],
  discovery: ['records', 'core', 'rendezvous', 'shell', 'seeds', 'lookup', 'arbiter', 'admission'],
  nursery: ['events', 'process', 'runtime', 'placement', 'spawn', 'supervision', 'inspect'],
  features: ['grants', 'gateway', 'guest', 'joining', 'observer', 'history', 'code', 'hosting'],
  patterns: ['operators', 'service', 'cycles', 'live'],
  'patterns/keys': ['kind', 'owner', 'caller'],
  durable: [
    'store',
    'sql',
    'kind',
    'routing',
    'transaction',
    'timers',
    'fields',
    'feed',
    'workflow',
    'admin',
    'replica',
    'client',
  ],
  // No database imports another.
  'durable/store': [],
  'durable/workflow': [
    'format',
    'once',
    'replay',
    'queue',
    'row',
    'read',
    'inbox',
    'retry',
    'driver',
    'check',
    ['self-waits.ts', 'run-stats.ts', 'runs.ts', 'blocked-steps.ts', 'functions.ts'],
  ],
  deploy: [
    'preload',
    ['policy', 'records'],
    'actor',
    'start',
    ['process', 'health'],
    'runtime',
    'keeper',
    'status',
    'rollout',
    'proxy',
  ],
  startup: ['bundle', 'runtime', 'root', 'child'],
  cli: [
    'kit',
    'features',
    'durable',
    'deploy',
    'feature-views',
    'nng',
    'install',
    'doctor',
    'watch',
    'dashboard',
    'demo',
    ['commands', 'declare', 'program.ts'],
    'main.ts',
    'index.ts',
  ],
  'cli/kit': ['output', 'input', 'subcommands', 'mesh', 'model', 'routes', 'views', 'page'],
}

const ORDERS: Readonly<Record<string, Order>> = { '': LAYERS, ...SUB_FOLDERS }

interface Import {
  readonly source?: { readonly value?: unknown } | null
}

interface RuleContext {
  readonly cwd: string
  readonly filename: string
  report(problem: { node: Import; message: string }): void
}

/** Forbids a relative import from a later folder. */
export function checkImportOrder(context: RuleContext): Record<string, (node: Import) => void> {
  const partsOf = (path: string): string[] => relative(context.cwd, path).split(sep)
  const check = (node: Import): void => {
    const specifier = node.source?.value
    if (typeof specifier !== 'string' || !specifier.startsWith('.')) return
    const message = findViolation(partsOf(context.filename), partsOf(join(context.filename, '..', specifier)))
    if (message !== undefined) context.report({ node, message })
  }
  return {
    ImportDeclaration: check,
    ImportExpression: check,
    ExportNamedDeclaration: check,
    ExportAllDeclaration: check,
  }
}

/** Compares two paths in the folder where they part. */
function findViolation(importer: readonly string[], imported: readonly string[]): string | undefined {
  const depth = importer.findIndex((name, index) => name !== imported[index])
  const parent = importer.slice(0, depth).join('/')
  const order = ORDERS[parent]
  if (order === undefined || mayImport(order, importer[depth] ?? '', imported[depth] ?? '')) return undefined
  const ranks = [...order.flat(), 'folders that do not import each other'].join(', ')
  return `The order in ${parent || '.'}/ is: ${ranks}. It is set in scripts/import-order.ts.`
}

function mayImport(order: Order, importer: string, imported: string): boolean {
  const rankOf = (name: string): number => order.findIndex((rank) => [rank].flat().includes(name))
  const isListed = (name: string): boolean => rankOf(name) >= 0
  const isUnlistedFile = (name: string): boolean => !isListed(name) && extname(name) !== ''
  if (isUnlistedFile(importer) || isUnlistedFile(imported)) return true
  if (!isListed(imported)) return false
  return !isListed(importer) || rankOf(imported) <= rankOf(importer)
}
