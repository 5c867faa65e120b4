// Builds the light copy of the command: its parser and a few subcommands, without the library and the loader.
//
// When it reaches an `import()` of a module that it lacks, it gives up, and the whole command starts over. So it must
// have done nothing until then.
import { appendFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { type Plugin, rolldown } from 'rolldown'
import { isPackage } from '../bundle/linked-imports.ts'
import { lazyBuiltins } from './lazy-builtins.ts'

/** The first arguments with which it is tried. For any other it would only give up, and so add to the start. */
export const LIGHT_SUBCOMMANDS = ['complete', 'completion', 'context']
/** The lazily imported modules that the copy has. */
const INCLUDED = [
  'cli/commands/completion',
  'cli/commands/context',
  'cli/commands/shell-scripts',
  'cli/kit/mesh/contexts',
]
/** The packages that it may copy. Their licences are in the bundle's notices. */
const PACKAGES = /^(commander|parse-duration|valibot|@exodus\/bytes)(\/|$)/
/** Besides the parser, only this module is known to do nothing before its `import()`. */
const MAY_GIVE_UP = 'cli/commands/completion'
const MISSING = 'missing:'
const ENTRY = 'light.mjs'

/** @param sources the real path of the compiled modules @returns those of them that it has copied */
export async function writeLightCommand(sources: string, to: string): Promise<string[]> {
  const fileOf = (name: string): string => join(sources, `${name}.js`)
  const input = fileOf('cli/main')
  const plugins = [leaveOut(INCLUDED.map(fileOf), [input, fileOf(MAY_GIVE_UP)], sources), lazyBuiltins()]
  await using bundle = await rolldown({
    input,
    platform: 'node',
    plugins,
    preserveEntrySignatures: 'allow-extension',
    logLevel: 'silent',
  })
  await bundle.write({
    dir: to,
    entryFileNames: ENTRY,
    chunkFileNames: '[name].mjs',
    keepNames: true,
    minify: false,
    comments: false,
  })
  appendFileSync(join(to, ENTRY), ENTRY_CODE)
  return (await bundle.watchFiles).filter((file) => isOwn(file, sources))
}

/**
 * Replaces each `import()` of a module that is not included.
 *
 * @param effectless the modules that may give up, with all that they import statically
 */
function leaveOut(included: readonly string[], effectless: readonly string[], sources: string): Plugin {
  const givingUp = new Set<string>()
  return {
    name: 'light-command',
    resolveId(specifier, importer, { kind }) {
      if (importer === undefined || !isOwn(importer, sources)) return undefined
      if (kind === 'dynamic-import' && !included.includes(join(dirname(importer), specifier))) {
        givingUp.add(importer)
        return { id: MISSING, external: true }
      }
      if (isPackage(specifier) && !PACKAGES.test(specifier))
        throw new Error(`${importer} would bring ${specifier} into the light command: load it with import()`)
      return undefined
    },
    generateBundle(_, files) {
      const allowed = new Set(effectless)
      for (const file of allowed) for (const one of this.getModuleInfo(file)?.importedIds ?? []) allowed.add(one)
      const [unsafe] = givingUp.difference(allowed)
      if (unsafe !== undefined)
        throw new Error(`the light command could give up in ${unsafe} after an effect: move that import() elsewhere`)
      for (const chunk of Object.values(files).filter((file) => file.type === 'chunk'))
        chunk.code = withGivingUp(chunk.code, chunk.isEntry)
    },
  }
}

function isOwn(file: string, sources: string): boolean {
  return file.startsWith(sources) && !relative(sources, file).includes('node_modules')
}

function withGivingUp(code: string, isEntry: boolean): string {
  const call = `import("${MISSING}")`
  const header = isEntry || !code.includes(call) ? '' : `import { $giveUp } from './${ENTRY}'\n`
  return header + code.replaceAll(call, () => '$giveUp()')
}

/** Follows the command's own code in the entry. Each further file would take a millisecond. */
const ENTRY_CODE = `
const $givenUp = Promise.withResolvers()

// Takes the place of an import(). It never settles, so its caller neither goes on nor reports an error.
export function $giveUp() {
  $givenUp.resolve(undefined)
  return new Promise(() => {})
}

export async function answer(args) {
  return await Promise.race([main(args, process), $givenUp.promise])
}
`
