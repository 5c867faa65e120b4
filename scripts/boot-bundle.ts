// Makes the bundle that child processes boot from: one chunk with the library and what it stands on, and beside it one
// small file for each module of the library, so that whatever a user's module imports of greenroom is that same chunk. The
// command starts from it too: cli/main.mjs loads little of itself, and the library when a subcommand looks into a mesh. So does
// a program that is started with `--import greenroom/bundled`.
import { globSync, readdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve, sep } from 'node:path'
import { pathToFileURL } from 'node:url'
import { rolldown } from 'rolldown'
import { libraryScript } from './bundle/library-script.ts'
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
const OF_NETWORKS = ['@libp2p/circuit-relay-v2', '@libp2p/upnp-nat', 'multicast-dns']

/** What `greenroom watch` draws with: many files, which nobody else loads. */
const OF_WATCH = [/^react(\/|$)/, 'ink']

/** What roots gossip with, and no actor below them. */
const OF_GOSSIP = /[\\/](@libp2p[\\/](gossipsub|identify)[\\/]|node[\\/](gossip-services|introductions)\.[jt]s$)/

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
  const child = join(sources, 'nursery', `child${extension}`)
  const telemetry = join(sources, 'telemetry', sep)
  // A mesh in one process, for the demo of the command.
  const testing = join(sources, 'testing', sep)
  const apart = [telemetry, testing]
  const ofCommand = (id: string): boolean => id.startsWith(command) || COMMAND_PACKAGES.test(id)
  const bundle = await rolldown({
    input: Object.fromEntries([...modules, COMMAND].map((name) => [name, join(from, name + extension)])),
    platform: 'node',
    plugins: [libraryScript()],
    // loaded by few, and by them from where it is installed
    external: [...OF_NETWORKS, '@libp2p/memory', ...OF_TELEMETRY, ...OF_WATCH],
    logLevel: 'silent',
  })
  try {
    const { output } = await bundle.write({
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
              !ofCommand(id) && id !== child && !OF_GOSSIP.test(id) && !apart.some((folder) => id.startsWith(folder)),
          },
        ],
      },
    })
    const files = output.flatMap((chunk) => (chunk.type === 'chunk' ? chunk.moduleIds : []))
    writeFileSync(join(to, 'THIRD-PARTY-LICENSES.txt'), licenses(files))
  } finally {
    await bundle.close()
  }
  writeFileSync(join(to, `${KEEP_COMPILED}.mjs`), runtimeCode('keep-compiled.ts'))
  writeFileSync(join(to, 'bundled.mjs'), bundledFile(pathToFileURL(resolve(from)).href, modules, extension, to))
  writeFileSync(join(to, 'bundled.d.mts'), 'export {}\n')
  writeFileSync(join(to, 'boot.mjs'), BOOT)
}

/** What a child runs. */
const BOOT = `import './bundled.mjs'
// what an actor's own modules import of it; whole before they come: Node 24.2 lets none in CommonJS have what is still being imported
await import('./index.mjs')
await import('./nursery/child.mjs')
`

/** What a program is started with: whatever resolves to a module of the library becomes the one in the bundle. */
function bundledFile(from: string, modules: readonly string[], extension: string, to: string): string {
  // A package is moved to where its users install it; sources are bundled where they lie.
  const inside = pathToFileURL(dirname(to)).href === from
  const root = inside ? `new URL('../', import.meta.url).href` : `'${from}/'`
  return `import './${KEEP_COMPILED}.mjs'
import { registerHooks } from 'node:module'

const root = ${root}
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

/** Who gives away others' code gives away their terms with it. */
function licenses(files: readonly string[]): string {
  const packages = new Set(
    files.flatMap((file) => /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file.replaceAll('\\', '/'))?.[0] ?? []),
  )
  return [...packages].toSorted().map(licenseOf).join('\n')
}

function licenseOf(folder: string): string {
  const { name, version, license } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as {
    name: string
    version: string
    license?: string
  }
  const texts = readdirSync(folder).filter((file) => /^(licen[cs]e|notice|copying)/i.test(file))
  const words = texts.map((file) => readFileSync(join(folder, file), 'utf8').trim())
  return [`${name} ${version} (${license ?? 'see below'})`, ...words, ''].join('\n\n')
}
