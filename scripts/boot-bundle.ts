// Builds the boot bundle: one chunk with the library and its dependencies, plus a small file per library module, so
// that every import of greenroom resolves to that chunk. Child processes, the command and programs run with `--import
// greenroom/bundled` start from it. The command loads the library only when it connects to a mesh.
import { globSync, realpathSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve, sep } from 'node:path'
import { pathToFileURL } from 'node:url'
import { rolldown } from 'rolldown'
import { libraryScript } from './bundle/library-script.ts'
import { packageList } from './bundle/package-list.ts'
import { runtimeCode } from './bundle/runtime-code.ts'

/** The modules that a child may import. */
const LIBRARY = ['index', '{node,rpc,discovery,telemetry,nursery,features,patterns,startup}/**/*']
/** The command's entry point. Its lazy imports become separate files. */
const COMMAND = 'cli/main'
/** The command's own modules, and those that features add to it. */
const OF_COMMAND = /^[\\/](features[\\/][^\\/]+[\\/])?cli[\\/]/
/** Packages that only the command uses. They stay out of the library's chunk, so the command starts without it. */
const COMMAND_PACKAGES = /[\\/]node_modules[\\/]commander[\\/]/
const OF_TELEMETRY = ['opentelemetry-api-1.3']

/** Packages for port mapping and local discovery. */
const OF_NETWORKS = ['@achingbrain/nat-port-mapper', 'multicast-dns']
/** The port mapper and the relay get chunks of their own, so that only actors which use them load them. */
const USES_NETWORKS =
  /[\\/]((port-mapper|circuit-relay|handoff-dial)\.[jt]s$|(circuit-relay-v2|nanoid|retimeable-signal)[\\/])/

/** WebSocket and nanomsg, which load when an address needs them. */
const OF_TRANSPORTS =
  /[\\/]((websocket|websocket-sockets|framed-socket)\.[jt]s$|(transports[\\/]sp|websockets|multiaddr-to-uri)[\\/])/

const OF_DEBUGGER = ['ws', 'js-tokens']

/** Gossip code, which only roots load. */
const OF_GOSSIP = /[\\/](@libp2p[\\/](gossipsub|identify)[\\/]|(gossip-services|gossip-peers)\.[jt]s$)/

/** Enables the compile cache, so it is imported first. */
const KEEP_COMPILED = 'keep-compiled'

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
  // Needed only by the command's demo.
  const testing = join(sources, 'testing', sep)
  // Only the files that index.ts imports statically join the library's chunk.
  const patterns = join(sources, 'patterns', sep)
  const features = [join(sources, 'features', sep), join(sources, 'node/network/libp2p-internals/delay-input')]
  const apart = [...features, telemetry, testing, patterns]
  // Nearly every command observes, and nearly every named root uses the network's features.
  const common = ['observer', 'network'].map((folder) => join(sources, 'features', folder, sep))
  const isApart = (id: string): boolean => apart.some(contains(id)) && !common.some(contains(id))
  const ofCommand = (id: string): boolean =>
    (id.startsWith(sources) && OF_COMMAND.test(id.slice(sources.length))) || COMMAND_PACKAGES.test(id)
  const bundle = await rolldown({
    input: Object.fromEntries([...modules, COMMAND].map((name) => [name, join(from, name + extension)])),
    platform: 'node',
    plugins: [libraryScript(), packageList(sources)],
    // Rarely used packages are loaded from node_modules.
    external: [...OF_NETWORKS, '@libp2p/memory', ...OF_TELEMETRY, ...OF_DEBUGGER],
    logLevel: 'silent',
  })
  try {
    await bundle.write({
      dir: to,
      format: 'esm',
      entryFileNames: '[name].mjs',
      chunkFileNames: ({ moduleIds }) => (moduleIds.some(ofCommand) ? 'cli/[name].mjs' : '[name].mjs'),
      // Errors are identified by class name, so names must survive clashes between packages.
      keepNames: true,
      minify: { compress: false, mangle: { toplevel: true, keepNames: true }, codegen: true },
      codeSplitting: {
        groups: [
          {
            name: 'library',
            test: (id) =>
              !ofCommand(id) &&
              id !== child &&
              !OF_GOSSIP.test(id) &&
              !USES_NETWORKS.test(id) &&
              !OF_TRANSPORTS.test(id) &&
              !isApart(id),
          },
        ],
      },
    })
  } finally {
    await bundle.close()
  }
  writeFileSync(join(to, `${KEEP_COMPILED}.mjs`), runtimeCode('keep-compiled.ts'))
  // A package moves to where it is installed. Sources stay where they were bundled.
  const root = dirname(to) === resolve(from) ? '../' : `${pathToFileURL(resolve(from)).href}/`
  writeFileSync(join(to, 'redirect.mjs'), redirectFile(root, modules, extension))
  writeFileSync(join(to, 'bundled.mjs'), bundledFile(root, extension))
  writeFileSync(join(to, 'bundled.d.mts'), 'export {}\n')
  writeFileSync(join(to, 'boot.mjs'), BOOT)
}

function contains(file: string): (folder: string) => boolean {
  return (folder) => file.startsWith(folder)
}

/** The entry of a child. Its root has compared the versions already. */
const BOOT = `import './redirect.mjs'
// Load the library before the actor's modules: on Node 24.2, require() fails on a module that is still loading.
await import('./index.mjs')
await import('./startup/child/child.mjs')
`

/** `greenroom/bundled`. It does nothing when the installed packages differ from the bundled ones. */
function bundledFile(root: string, extension: string): string {
  return `import ${JSON.stringify(`${root}node/system/check-node-version${extension}`)}
import { whyNotBundle } from ${JSON.stringify(`${root}nursery/process/bundle-versions${extension}`)}

// No top-level await, so that this file can also be loaded by require().
if (whyNotBundle(import.meta.dirname) === undefined)
  process.getBuiltinModule('node:module').createRequire(import.meta.url)('./redirect.mjs')
`
}

/** A module that redirects every import of a library module to its copy in the bundle. */
function redirectFile(root: string, modules: readonly string[], extension: string): string {
  return `import './${KEEP_COMPILED}.mjs'
import { registerHooks } from 'node:module'

const root = new URL(${JSON.stringify(root)}, import.meta.url).href
const bundle = new URL('./', import.meta.url).href
const modules = new Set(${JSON.stringify(modules)})
registerHooks({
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
