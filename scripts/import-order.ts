// The order in which folders may import each other, as lint rules.
import { readdirSync } from 'node:fs'
import type { OxlintOverride } from 'oxlint'

/** From the lowest up. A folder imports only from those before it. Folders in one inner list may import each other. */
type Order = readonly (string | readonly string[])[]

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

/** A sub-folder that is not listed, such as a new feature's, comes last. */
const SUB_FOLDERS: Readonly<Record<string, Order>> = {
  node: ['errors', 'scopes', 'async', 'input', 'system', 'files', 'actor', 'history', 'network'],
  rpc: ['stats', 'codec', ['wire', 'flow', 'functions', 'access', 'streams'], 'guest', 'tracing', ['callee', 'caller']],
  discovery: ['records', 'core', 'rendezvous', 'shell', 'seeds', 'lookup', 'arbiter', 'admission'],
  nursery: ['events', 'process', 'runtime', 'placement', 'spawn', 'supervision', 'inspect'],
  features: ['grants', 'gateway', 'guest', 'joining', 'observer', 'history', 'code', 'hosting'],
  patterns: ['operators', 'service'],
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
    'output',
    'input',
    'mesh',
    'model',
    'views',
    'nng',
    'install',
    'doctor',
    'watch',
    'dashboard',
    ['commands', 'declare'],
  ],
}

const PROGRAMS = ['examples', 'bench', 'test', 'scripts']

const VALIBOT = { regex: '^valibot$', message: 'Use node/input/shapes.ts, which bounds the work on refused values.' }

/** Forbids relative imports from these folders. */
export function forbid(folders: readonly string[], message: string): { regex: string; message: string } {
  return { regex: `^(\\.\\./)+(${folders.join('|')})(/|\\.ts$)`, message }
}

function after(order: Order, folder: string): string[] {
  return order.slice(order.findIndex((rank) => [rank].flat().includes(folder)) + 1).flat()
}

/** The forbidden imports of a layer, or of one of its sub-folders. */
export function forbiddenIn(layer: string, folder?: string): ReturnType<typeof forbid>[] {
  const higher = after(LAYERS, layer)
  // The two highest layers may use the public names.
  const index = higher.includes('testing') ? ['index'] : []
  const patterns = [forbid([...higher, ...index, 'web', ...PROGRAMS], `Layers, from the lowest: ${LAYERS.join(', ')}.`)]
  if (folder === undefined) return patterns
  const order = SUB_FOLDERS[layer]!
  const listed = order.flat()
  const unlisted = subFoldersOf(layer).filter((name) => !listed.includes(name) && name !== folder)
  const others = [...(listed.includes(folder) ? after(order, folder) : []), ...unlisted]
  const message = `The order in ${layer}/ is ${listed.join(', ')}, then the rest. It is set in scripts/import-order.ts.`
  return others.length === 0 ? patterns : [...patterns, forbid(others, message)]
}

function subFoldersOf(layer: string): string[] {
  const entries = readdirSync(new URL(`../${layer}/`, import.meta.url), { withFileTypes: true })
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
  ...Object.keys(SUB_FOLDERS).flatMap((layer) =>
    subFoldersOf(layer).map((folder) =>
      restrictImports(`${layer}/${folder}/**`, [
        ...forbiddenIn(layer, folder),
        ...(layer === 'cli'
          ? []
          : [{ regex: '^\\.(.*/)cli/', message: "Only the command imports a feature's commands." }]),
      ]),
    ),
  ),
  // A feature's commands belong to the command's layer.
  restrictImports('{features,patterns,durable,deploy}/**/cli/**', forbiddenIn('cli')),
]
