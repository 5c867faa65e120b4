// Makes the bundle that child processes boot from: one chunk with the library and what it stands on, and beside it one
// small file for each module of the library, so that whatever a user's module imports of greenroom is that same chunk. The
// command starts from it too: cli/main.mjs loads little of itself, and the library when a subcommand looks into a mesh. So does
// a program that is started with `--import greenroom/bundled`.
import { globSync, realpathSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve, sep } from 'node:path'
import { pathToFileURL } from 'node:url'
import { rolldown } from 'rolldown'
import { libraryScript } from './bundle/library-script.ts'
import { packageList } from './bundle/package-list.ts'
import { runtimeCode } from './bundle/runtime-code.ts'

/** Modules of the library that a child may meet; the command is none of them. */
const LIBRARY = ['index', '{node,rpc,discovery,telemetry,nursery}/**/*']
/** Where the command starts; what it imports lazily becomes files of their own. */
const COMMAND = 'cli/main'
/** Packages that only the command uses. They stay out of the library's chunk, so the command starts without it. */
const COMMAND_PACKAGES = /[\\/]node_modules[\\/]commander[\\/]/
/** What telemetry stands on: a program and the library must have the same copy of the first one. */
const OF_TELEMETRY = [/^@opentelemetry\//, '@libp2p/prometheus-metrics', 'prom-client']

/** What reaches, or finds, other hosts in networks that let nobody in. */
const OF_NETWORKS = ['@achingbrain/nat-port-mapper', 'multicast-dns']
/** The port mapper and the relay get chunks of their own, so that only actors which use them load them. */
const USES_NETWORKS = /[\\/]((port-mapper|circuit-relay)\.[jt]s$|(circuit-relay-v2|nanoid|retimeable-signal)[\\/])/

/** What `greenroom watch` draws with: many files, which nobody else loads. */
const OF_WATCH = [/^react(\/|$)/, 'ink']

/** What roots gossip with, and no actor below them. */
const OF_GOSSIP = /[\\/](@libp2p[\\/](gossipsub|identify)[\\/]|(gossip-services|gossip-peers)\.[jt]s$)/

/** What is imported before all else, so that it is kept as it was compiled. */
const KEEP_COMPILED = 'keep-compiled'

/**
 * @param from folder of the library's modules, as sources or as built
 * @param extension theirs: `.ts` or `.js`
 * @param to folder that the bundle is written into
 */
export async function writeBootBundle(from: string, extension: '.ts' | '.js', to: string): Promise<void> {
  const modules = LIBRARY.flatMap((pattern) => globSync(`${pattern}${extension}`, { cwd: from })).map((file) =>
    file.slice(0, -extension.length).replaceAll('\\', '/'),
  )
  const sources = realpathSync(from)
  const command = join(sources, 'cli', sep)
  // What makes a process a child when it is imported: the command, which has the same library, is none.
  const child = join(sources, 'nursery', 'child', `child${extension}`)
  const telemetry = join(sources, 'telemetry', sep)
  // A mesh in one process, for the demo of the command.
  const testing = join(sources, 'testing', sep)
  const apart = [telemetry, testing]
  const ofCommand = (id: string): boolean => id.startsWith(command) || COMMAND_PACKAGES.test(id)
  const bundle = await rolldown({
    input: Object.fromEntries([...modules, COMMAND].map((name) => [name, join(from, name + extension)])),
    platform: 'node',
    plugins: [libraryScript(), packageList(sources)],
    // loaded by few, and by them from where it is installed
    external: [...OF_NETWORKS, '@libp2p/memory', ...OF_TELEMETRY, ...OF_WATCH],
    logLevel: 'silent',
  })
  try {
    await bundle.write({
      dir: to,
      format: 'esm',
      entryFileNames: '[name].mjs',
      chunkFileNames: ({ moduleIds }) => (moduleIds.some(ofCommand) ? 'cli/[name].mjs' : '[name].mjs'),
      // Names stay, also of classes that get others beside their namesakes of other packages: errors are known by them.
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
              !apart.some((folder) => id.startsWith(folder)),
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

/** The entry of a child. Its root has compared the versions already. */
const BOOT = `import './redirect.mjs'
// what an actor's own modules import of it; whole before they come: Node 24.2 lets none in CommonJS have what is still being imported
await import('./index.mjs')
await import('./nursery/child/child.mjs')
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
    // between files of the bundle there is nothing to look for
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
