// Builds the boot bundle: one script with the library, another with its dependencies, and a small file per library module.
// The package's entry points, child processes and the command start from it. The command loads the library only when it
// connects to a mesh.
import { globSync, realpathSync, writeFileSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { dirname, isAbsolute, join, resolve, sep } from 'node:path'
import { pathToFileURL } from 'node:url'
import { rolldown } from 'rolldown'
import { libraryScript, LOADER, TRACED } from './bundle/library-script.ts'
import { writeLoader } from './bundle/write-loader.ts'

/** The modules that a child may import. */
const LIBRARY = [
  'index',
  'testing/index',
  '{node,rpc,discovery,telemetry,nursery,features,patterns}/**/*',
  'startup/*',
  'startup/{runtime,root,child}/**/*',
]
/** The command's entry point. Its lazy imports become separate files. */
const COMMAND = 'cli/main'
/** The command's own modules, and those that features add to it. */
const OF_COMMAND = /^[\\/]((features|patterns)[\\/].+[\\/])?cli[\\/]/
/** Packages that Node loads: the command's, which starts without the others, and those that few processes use. */
const LEFT_TO_NODE = new Set([
  'commander',
  'opentelemetry-api-1.3',
  '@achingbrain/nat-port-mapper',
  'multicast-dns',
  'ws',
  'js-tokens',
  'croner',
])

/** Gossip, the port mapper, the relay, WebSocket and nanomsg get chunks of their own, so that only their users load them. */
const OF_NETWORKS =
  /[\\/]((gossip-services|gossip-peers|port-mapper|circuit-relay|handoff-dial|websocket|websocket-sockets|framed-socket)\.[jt]s$|transports[\\/]sp[\\/])/

/**
 * @param from the folder of the library's modules, as sources or compiled
 * @param extension the modules' file extension
 * @param to the output folder
 */
export async function writeBootBundle(from: string, extension: '.ts' | '.js', to: string): Promise<void> {
  const modules = LIBRARY.flatMap((pattern) => globSync(`${pattern}${extension}`, { cwd: from }))
    .map((file) => file.slice(0, -extension.length).replaceAll('\\', '/'))
    .filter((name) => !OF_COMMAND.test(`/${name}`))
  const sources = realpathSync(from)
  // Importing this module turns a process into a child, so it must stay out of the shared chunk.
  const child = join(sources, 'startup', 'child', `child${extension}`)
  const telemetry = join(sources, 'telemetry', sep)
  const testing = join(sources, 'testing', sep)
  // Only the files that index.ts imports statically join the library's chunk.
  const patterns = join(sources, 'patterns', sep)
  const features = [join(sources, 'features', sep), join(sources, 'node/network/libp2p-internals/delay-input')]
  const apart = [...features, telemetry, testing, patterns]
  // Nearly every command observes, and nearly every named root uses the network's features.
  const common = ['observer', 'network'].map((folder) => join(sources, 'features', folder, sep))
  const isApart = (id: string): boolean => apart.some(contains(id)) && !common.some(contains(id))
  const ofCommand = (id: string): boolean => id.startsWith(sources) && OF_COMMAND.test(id.slice(sources.length))
  const packages: Record<string, string[]> = {}
  const bundle = await rolldown({
    input: Object.fromEntries([...modules, COMMAND].map((name) => [name, join(from, name + extension)])),
    platform: 'node',
    plugins: [libraryScript(packages, (id) => isPackage(id) && !LEFT_TO_NODE.has(id))],
    external: isPackage,
    // Otherwise each module's file would import the packages for their effects.
    treeshake: { moduleSideEffects: 'no-external' },
    logLevel: 'silent',
  })
  try {
    await bundle.write({
      dir: to,
      format: 'esm',
      entryFileNames: '[name].mjs',
      chunkFileNames: ({ moduleIds }) => (moduleIds.some(ofCommand) ? 'cli/[name].mjs' : '[name].mjs'),
      // Errors are identified by class name, so names must survive clashes between modules.
      keepNames: true,
      // Names stay as they are, because users read them in stacks and messages.
      minify: { compress: false, mangle: false, codegen: true },
      codeSplitting: {
        groups: [
          {
            name: 'library',
            test: (id) => !ofCommand(id) && id !== child && !OF_NETWORKS.test(id) && !isApart(id),
          },
        ],
      },
    })
  } finally {
    await bundle.close()
  }
  await writeLoader(to, packages)
  const chunks = globSync('**/*.mjs', { cwd: to }).map((file) => `./${file.replaceAll('\\', '/')}`)
  const traced = [...chunks, './boot.mjs', ...Object.keys(packages)].map((id) => `import ${JSON.stringify(id)}\n`)
  const scripts = ['library.js', 'packages.js'].map((file) => `new URL('./${file}', import.meta.url)\n`)
  writeFileSync(join(to, TRACED), [...traced, ...scripts].join(''))
  // The package's exports lead to the bundle. Imports of the sources need a hook.
  const redirect = dirname(to) === resolve(from) ? '' : redirectCode(from, modules, extension)
  const start = (role: string): string => `import { ownProcess } from './${LOADER}'\nownProcess('${role}')\n${redirect}`
  writeFileSync(join(to, 'bundled.mjs'), start('program'))
  writeFileSync(join(to, 'bundled.d.mts'), 'export {}\n')
  writeFileSync(join(to, 'boot.mjs'), start('child') + BOOT)
}

function isPackage(id: string): boolean {
  return /^[@\w]/.test(id) && !isAbsolute(id) && !isBuiltin(id)
}

function contains(file: string): (folder: string) => boolean {
  return (folder) => file.startsWith(folder)
}

const BOOT = `// Load the library before the actor's modules: on Node 24.2, require() fails on a module that is still loading.
await import('./index.mjs')
await import('./startup/child/child.mjs')
`

/** Code that redirects every import of a library module to its copy in the bundle. */
function redirectCode(from: string, modules: readonly string[], extension: string): string {
  return `const root = ${JSON.stringify(`${pathToFileURL(resolve(from)).href}/`)}
const bundle = new URL('./', import.meta.url).href
const modules = new Set(${JSON.stringify(modules)})
process.getBuiltinModule('node:module').registerHooks({
  resolve(specifier, context, next) {
    // Imports within the bundle need no resolution.
    if (specifier.startsWith('.') && context.parentURL?.startsWith(bundle))
      return { url: new URL(specifier, context.parentURL).href, format: 'module', shortCircuit: true }
    const resolved = next(specifier, context)
    const { url } = resolved
    if (!url.startsWith(root) || !url.endsWith('${extension}')) return resolved
    const name = url.slice(root.length, -${extension.length})
    if (!modules.has(name)) return resolved
    return { url: new URL(\`./\${name}.mjs\`, import.meta.url).href, format: 'module', shortCircuit: true }
  },
})
`
}
