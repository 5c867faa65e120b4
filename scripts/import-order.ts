// The order in which folders may import each other, as lint rules.
import { readdirSync } from 'node:fs'
import { posix } from 'node:path'
import type { OxlintOverride } from 'oxlint'

/** From the lowest up. A folder imports only from those before it. Folders in one inner list may import each other. */
type Order = readonly (string | readonly string[])[]

interface Pattern {
  readonly regex: string
  readonly message: string
}

const LAYERS: Order = [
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
  'testing',
  'cli',
]

/** A sub-folder that is not listed, such as a new feature's, comes last, and imports no other such folder. */
const SUB_FOLDERS: Readonly<Record<string, Order>> = {
  node: ['errors', 'scopes', 'async', 'input', 'system', 'files', 'actor', 'history', 'network'],
  rpc: ['stats', 'codec', ['wire', 'flow', 'functions', 'access', 'streams'], 'guest', 'tracing', ['callee', 'caller']],
  discovery: ['records', 'core', 'rendezvous', 'shell', 'seeds', 'lookup', 'arbiter', 'admission'],
  nursery: ['events', 'process', 'runtime', 'placement', 'spawn', 'supervision', 'inspect'],
  features: ['grants', 'gateway', 'guest', 'joining', 'observer', 'history', 'code', 'hosting'],
  patterns: ['operators', 'service'],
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
  cli: ['kit', 'feature-views', 'nng', 'install', 'doctor', 'watch', 'dashboard', 'demo', ['commands', 'declare']],
  'cli/kit': ['output', 'input', 'subcommands', 'mesh', 'model', 'routes', 'views', 'page'],
}

const PROGRAMS = ['examples', 'bench', 'test', 'scripts']

const VALIBOT = { regex: '^valibot$', message: 'Use node/input/shapes.ts, which bounds the work on refused values.' }
const FEATURE_COMMANDS = { regex: '^\\.(.*/)cli/', message: "Only the command imports a feature's commands." }

/** Forbids relative imports from these folders. */
export function forbid(folders: readonly string[], message: string): Pattern {
  return { regex: `^(\\.\\./)+(${folders.join('|')})(/|\\.ts$)`, message }
}

function after(order: Order, folder: string): string[] {
  return order.slice(order.findIndex((rank) => [rank].flat().includes(folder)) + 1).flat()
}

/** The forbidden imports of a layer, such as `cli`, or of a folder in it, such as `cli/kit/input`. */
export function forbiddenIn(path: string): Pattern[] {
  const { dir: parent, base: folder } = posix.parse(path)
  return parent === '' ? [higherLayers(folder)] : [...forbiddenIn(parent), ...laterSiblings(parent, folder)]
}

function higherLayers(layer: string): Pattern {
  const higher = after(LAYERS, layer)
  // The two highest layers may use the public names.
  const index = higher.includes('testing') ? ['index'] : []
  return forbid([...higher, ...index, 'web', ...PROGRAMS], `Layers, from the lowest: ${LAYERS.join(', ')}.`)
}

function laterSiblings(parent: string, folder: string): Pattern[] {
  const order = SUB_FOLDERS[parent]!
  const listed = order.flat()
  const unlisted = subFoldersOf(parent).filter((name) => !listed.includes(name) && name !== folder)
  const others = [...(listed.includes(folder) ? after(order, folder) : []), ...unlisted]
  const ranks = [...listed, 'folders that do not import each other'].join(', ')
  const message = `The order in ${parent}/ is: ${ranks}. It is set in scripts/import-order.ts.`
  return others.length === 0 ? [] : [forbid(others, message)]
}

function subFoldersOf(parent: string): string[] {
  const entries = readdirSync(new URL(`../${parent}/`, import.meta.url), { withFileTypes: true })
  return entries.filter((entry) => entry.isDirectory()).map(({ name }) => name)
}

export function restrictImports(files: string, patterns: readonly object[]): OxlintOverride {
  return {
    files: [files],
    rules: { 'no-restricted-imports': ['error', { patterns: [...patterns, VALIBOT] }] },
  } as OxlintOverride
}

/** A later override replaces an earlier one's patterns. */
export const IMPORT_ORDER: readonly OxlintOverride[] = [
  ...LAYERS.flat().map((layer) => restrictImports(`${layer}/**`, forbiddenIn(layer))),
  ...Object.keys(SUB_FOLDERS)
    .flatMap((parent) => subFoldersOf(parent).map((folder) => `${parent}/${folder}`))
    .map((path) =>
      restrictImports(`${path}/**`, [...forbiddenIn(path), ...(isInProgram(path) ? [] : [FEATURE_COMMANDS])]),
    ),
  // A feature's commands lie between the toolkit and the rest of the command.
  restrictImports('{features,patterns,durable,deploy}/**/cli/**', [...forbiddenIn('cli'), beyondKit()]),
]

/** Whether a folder is a part of the command above its toolkit. */
function isInProgram(path: string): boolean {
  return path.startsWith('cli/') && !path.startsWith('cli/kit')
}

function beyondKit(): Pattern {
  const parts = [...subFoldersOf('cli').filter((name) => name !== 'kit'), 'index', 'main', 'program']
  return forbid(
    parts.map((name) => `cli/${name}`),
    "A feature's commands use only cli/kit/, because the rest of cli/ imports them.",
  )
}
