// Builds the boot bundle: one script with the library, another with its dependencies, and a small file per library module.
// The package's entry points, child processes and the command start from it. The command loads the library only when it
// connects to a mesh.
import { globSync, mkdirSync, realpathSync, writeFileSync } from 'node:fs'
import { dirname, join, relative, resolve, sep } from 'node:path'
import { pathToFileURL } from 'node:url'
import { rolldown } from 'rolldown'
import { checksumOf } from '../startup/bundle/file-checksums.ts'
import { SOURCES_FILE } from '../startup/bundle/library-format.ts'
import { facadeOf, libraryChunks, libraryModule, LOADER, TRACED } from './bundle/library-chunks.ts'
import { LibraryScript } from './bundle/library-script.ts'
import { isPackage, LEFT_TO_NODE, LinkedImports } from './bundle/linked-imports.ts'
import { NODE_ENTRIES } from './bundle/node-entries.ts'
import { readSources } from './bundle/read-sources.ts'
import { writeLoader } from './bundle/write-loader.ts'

/** The modules that a child may import. */
const LIBRARY = [
  ...NODE_ENTRIES,
  '{node,rpc,discovery,telemetry,nursery,features,patterns,durable,deploy}/**/*',
  'startup/*',
  'startup/{runtime,root,child}/**/*',
]
/** The command's entry point. Its lazy imports become separate files. */
const COMMAND = 'cli/main'

/** Written after the chunks, so they would overwrite a chunk whose module has the same name. */
const OWN_FILES = new Set([LOADER, TRACED, 'boot.mjs', 'bundled.mjs', 'library.mjs', 'link.mjs'])

/** Gossip, the port mapper, the relay, WebSocket and nanomsg get chunks of their own, so that only their users load them. */
const OF_NETWORKS =
  /[\\/]((gossip-services|gossip-peers|port-mapper|circuit-relay|handoff-dial|websocket|websocket-sockets|framed-socket)\.[jt]s$|transports[\\/]sp[\\/])/

/**
 * @param from the folder of the library's modules, as sources or compiled
 * @param extension the modules' file extension
 * @param to the output folder
 */
export async function writeBootBundle(from: string, extension: '.ts' | '.js', to: string): Promise<void> {
  const modules = LIBRARY.flatMap((pattern) => globSync(`${pattern}${extension}`, { cwd: from })).map((file) =>
    file.slice(0, -extension.length).replaceAll('\\', '/'),
  )
  const sources = realpathSync(from)
  // A checkout's bundle is made anew after each change, and lies elsewhere.
  const isPackaged = dirname(to) === resolve(from)
  const packages = new LinkedImports()
  const files = modules.map((name) => join(sources, name + extension))
  const library = new LibraryScript(sources, readSources(files), packages)
  for (const file of files.filter(inEveryActor(sources, extension))) library.add(file)
  // An exported entry leads to the installed modules if one of those is patched.
  const entries = { names: [...modules, COMMAND], extension, exported: isPackaged ? NODE_ENTRIES : [] }
  const bundled = await writeChunks(library, entries, packages, to)
  writeFileSync(join(to, 'library.js'), library.text)
  writeFileSync(join(to, 'library.mjs'), libraryModule(isPackaged ? '../' : `${pathToFileURL(sources).href}/`))
  writeChecksums(sources, isPackaged ? [...library.files, ...bundled] : [], to)
  await writeLoader(to, packages.entries)
  // Next.js cannot parse a chunk that has `using`, and would miss the packages that it imports.
  writeTraced([...Object.keys(packages.entries), ...LEFT_TO_NODE], to)
  // The package's exports lead to the bundle. Imports of the sources need a hook.
  writeStarters(isPackaged ? '' : redirectCode(from, modules, extension), to)
}

/** Chooses the modules of the library's script. Whatever they import statically joins them. */
function inEveryActor(sources: string, extension: string): (file: string) => boolean {
  // Importing this module turns a process into a child.
  const child = join(sources, 'startup', 'child', `child${extension}`)
  const folders = ['features', 'telemetry', 'testing', 'patterns', 'durable', 'deploy'].map((folder) =>
    join(sources, folder, sep),
  )
  // The other sub-paths join, because the command needs them. This one would bring the laws of `storeContract`.
  const store = join(sources, `store${extension}`)
  // Few actors need this one, and it imports a package.
  const decodeText = join(sources, 'node', 'input', `decode-text${extension}`)
  const apart = [...folders, store, decodeText]
  // Nearly every command observes, and nearly every named root uses the network's features.
  const common = ['observer', 'network'].map((folder) => join(sources, 'features', folder, sep))
  const isApart = (file: string): boolean => apart.some(contains(file)) && !common.some(contains(file))
  return (file) => file !== child && !OF_NETWORKS.test(file) && !isApart(file)
}

interface Entries {
  /** Paths from the sources' folder, without the extension. */
  readonly names: readonly string[]
  readonly extension: string
  readonly exported: readonly string[]
}

/** Writes a file for each entry. Returns the source files that went into them. */
async function writeChunks(
  library: LibraryScript,
  { names, extension, exported }: Entries,
  packages: LinkedImports,
  to: string,
): Promise<string[]> {
  const fileOf = (name: string): string => join(library.root, name + extension)
  const ofCommand = (id: string): boolean => id.startsWith(join(library.root, 'cli', sep))
  const bundle = await rolldown({
    input: Object.fromEntries(names.filter((name) => !library.has(fileOf(name))).map((name) => [name, fileOf(name)])),
    platform: 'node',
    plugins: [libraryChunks(library, packages, exported)],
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
      chunkFileNames: ({ name, moduleIds }) => {
        if (moduleIds.some(ofCommand)) return 'cli/[name].mjs'
        return OWN_FILES.has(`${name}.mjs`) ? '[name]-chunk.mjs' : '[name].mjs'
      },
      // Errors are identified by class name, so names must survive clashes between modules.
      keepNames: true,
      // Names and line breaks stay, because users read these files in stacks and debuggers.
      minify: false,
      comments: false,
    })
    for (const name of names.filter((one) => library.has(fileOf(one)))) {
      mkdirSync(dirname(join(to, name)), { recursive: true })
      writeFileSync(join(to, `${name}.mjs`), facadeOf(library, fileOf(name), name, exported.includes(name)))
    }
    // Also those of which no code is left, such as a module of constants.
    return (await bundle.watchFiles).filter((file) => file.startsWith(library.root))
  } finally {
    await bundle.close()
  }
}

/** Lets the loader notice a patch to one of the modules that the bundle has copied. */
function writeChecksums(sources: string, files: readonly string[], to: string): void {
  const checksums = files.toSorted().map((file) => [relative(sources, file).replaceAll('\\', '/'), checksumOf(file)])
  writeFileSync(join(to, SOURCES_FILE), JSON.stringify(checksums))
}

function writeTraced(packages: readonly string[], to: string): void {
  const chunks = globSync('**/*.mjs', { cwd: to }).map((file) => `./${file.replaceAll('\\', '/')}`)
  const imports = [...chunks, './boot.mjs', ...packages].map((id) => `import ${JSON.stringify(id)}\n`)
  const files = ['library.js', 'packages.js', SOURCES_FILE].map((file) => `new URL('./${file}', import.meta.url)\n`)
  // The PostgreSQL store loads pg in a way that such tools cannot follow. The `try` tells them that it may be missing.
  const optional = "try { await import('pg') } catch {}\n"
  writeFileSync(join(to, TRACED), [...imports, ...files, optional].join(''))
}

/** Writes `greenroom/bundled` and the file that children run. */
function writeStarters(redirect: string, to: string): void {
  const start = (role: string): string => `import { ownProcess } from './${LOADER}'\nownProcess('${role}')\n${redirect}`
  writeFileSync(join(to, 'bundled.mjs'), start('program'))
  writeFileSync(join(to, 'bundled.d.mts'), 'export {}\n')
  writeFileSync(join(to, 'boot.mjs'), start('child') + BOOT)
}

function contains(file: string): (folder: string) => boolean {
  return (folder) => file.startsWith(folder)
}

const BOOT = `// Load the library before the actor's modules: require() fails on a module that is still loading.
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
