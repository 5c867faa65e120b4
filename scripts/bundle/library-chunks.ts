// The bundle's ES modules, which take the library's exports from its script and the packages from the loader.
import { isBuiltin } from 'node:module'
import { dirname, extname, join, posix, relative } from 'node:path'
import type { Plugin } from 'rolldown'
import { parseAst } from 'rolldown/parseAst'
import { type Edit, edited, nameOf } from '../../startup/bundle/edit-code.ts'
import { readModule } from '../../startup/bundle/read-module.ts'
import type { LibraryScript } from './library-script.ts'
import { type Binding, declareBuiltin, isLinked, type LinkedImports, patternOf } from './linked-imports.ts'
import { requireOldNodeSyntax } from './old-node-syntax.ts'

type Statement = ReturnType<typeof parseAst>['body'][number]
type Specifier = Extract<Statement, { type: 'ImportDeclaration' }>['specifiers'][number]

export const LOADER = 'loader.mjs'
/** Never loaded. It names what the bundle needs, for tools that copy only the files that a program imports. */
export const TRACED = 'traced.mjs'
/** Goes before the path of a module in the library's script, which is external to the bundler. */
const IN_LIBRARY = 'library:'

/** The code of `library.mjs`, which runs the script. @param root the URL of the sources' folder */
export function libraryModule(root: string): string {
  return `import { runLibrary } from './${LOADER}'
const traced = () => import('./${TRACED}')
export const $values = runLibrary(import.meta, ${JSON.stringify(root)}, (id) => import(id))
`
}

/** The code of the file that stands for a module of the library's script. */
export function facadeOf(library: LibraryScript, file: string, name: string, isExported: boolean): string {
  const names = library.exportsOf(file).filter((one) => !library.slotOf(file, one).changes)
  const values = names.map((one) => `const ${one}=${library.copyOf(file, one)};`).join('')
  const code = `import{$values}from"${pathTo('library.mjs', name)}";${values}export{${names.join()}};\n`
  return isExported ? withPatchedEntry(code, name) : code
}

/** @param exported the entries that the package exports */
export function libraryChunks(library: LibraryScript, packages: LinkedImports, exported: readonly string[]): Plugin {
  return {
    name: 'library-chunks',
    resolveId(specifier, importer, { kind }) {
      if (importer === undefined || !specifier.startsWith('.')) return undefined
      const file = join(dirname(importer), specifier)
      if (!library.has(file)) return undefined
      const path = relative(library.root, file).replaceAll('\\', '/')
      // An import() gets the facade.
      const target = kind === 'dynamic-import' ? `${path.slice(0, -extname(path).length)}.mjs` : path
      return { id: IN_LIBRARY + target, external: true }
    },
    generateBundle(_, files) {
      for (const name of exported) requireOldNodeSyntax(files, `${name}.mjs`)
      for (const chunk of Object.values(files).filter((file) => file.type === 'chunk')) {
        chunk.code = withLoadedImports(chunk.code, chunk.fileName, library, packages)
        if (chunk.isEntry && exported.includes(chunk.name)) chunk.code = withPatchedEntry(chunk.code, chunk.name)
      }
    },
  }
}

/** Rewrites a chunk's imports of the library, of linked packages and of Node's modules. */
function withLoadedImports(code: string, file: string, library: LibraryScript, packages: LinkedImports): string {
  const edits: Edit[] = []
  const needs = new Set<string>()
  for (const statement of parseAst(code).body) {
    if (statement.type !== 'ImportDeclaration') continue
    const { start, end, source, specifiers } = statement
    const bindings = specifiers.map(bindingOf)
    if (source.value.startsWith(IN_LIBRARY)) {
      const from = join(library.root, source.value.slice(IN_LIBRARY.length))
      const text = bindings.map(([name, local]) => `const ${local}=${library.copyOf(from, name)};`).join('')
      edits.push({ start, end, text })
      needs.add(`import{$values}from"${pathTo('library.mjs', file)}";`)
    } else if (isLinked(source.value)) {
      edits.push({ start, end, text: packages.declare(source.value, bindings) })
      needs.add(`import{loadPackage as $package}from"${pathTo(LOADER, file)}";`)
    } else if (isBuiltin(source.value)) {
      // An old Node would fail on the import of a name that it lacks, before the version check runs.
      edits.push({ start, end, text: declareBuiltin(`process.getBuiltinModule("${source.value}")`, bindings) })
    }
  }
  const lazy = `import("${pathTo('.', file)}/`
  const result = [...needs].join('') + edited(code, edits).replaceAll(`import("${IN_LIBRARY}`, lazy)
  if (result.includes(`"${IN_LIBRARY}`)) throw new Error(`${file} has an export * from the library's script`)
  return result
}

/** Makes an entry export the values of the installed module, if any installed module is patched. */
function withPatchedEntry(code: string, name: string): string {
  const { exports } = readModule(code)
  const bundled = [...exports].map(([one, local]): Binding => [one, local as string])
  const chosen = bundled.map(([one]): Binding => [one, `$$${one}`])
  return `${code.slice(0, code.lastIndexOf('export'))}
import{patchedEntry}from"${pathTo(LOADER, name)}";
const${patternOf(chosen)}=patchedEntry("${name}.js")??${patternOf(bundled)};
export{${chosen.map(([one, local]) => `${local} as ${one}`).join()}};
`
}

export function bindingOf(specifier: Specifier): Binding {
  if (specifier.type === 'ImportSpecifier') return [nameOf(specifier.imported), specifier.local.name]
  return [specifier.type === 'ImportDefaultSpecifier' ? 'default' : '*', specifier.local.name]
}

/** The specifier by which one file of the bundle imports another. */
function pathTo(target: string, importer: string): string {
  return `./${posix.relative(posix.dirname(importer), target)}`
}
