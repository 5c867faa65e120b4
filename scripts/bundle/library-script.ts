import { createHash } from 'node:crypto'
import { isBuiltin } from 'node:module'
import { posix } from 'node:path'
import { Script } from 'node:vm'
import type { Plugin } from 'rolldown'
import { parseAst } from 'rolldown/parseAst'
import { type Edit, edited, nameOf, toAscii } from '../../startup/bundle/edit-code.ts'

type Program = ReturnType<typeof parseAst>
type Statement = Program['body'][number]
type Import = Extract<Statement, { type: 'ImportDeclaration' }>
/** Returns the declaration that replaces an import, if the loader provides it. */
type Linked = (statement: Import) => string | undefined

/** Files of the bundle: the library's code, and the module that runs it. */
const SCRIPT = 'library.js'
const MODULE = 'library.mjs'
export const LOADER = 'loader.mjs'
/** Never loaded. It names what the bundle needs, for tools that copy only the files that a program imports. */
export const TRACED = 'traced.mjs'
/** The parameters that the module passes to the script. */
const PARAMETERS = ['$meta', '$import', '$builtin', '$package', '$modules'] as const
/** Node stores strings of at least this length outside V8's heap. The script is padded to it to keep the heap small. */
const EXTERNAL_STRING_LENGTH = 0xfb_ee9
/** The function that returns a chunk's imports from the library. */
const PART = '$part'

/**
 * Turns the library chunk into a script, plus a small module that runs it and exports its values.
 *
 * Node caches a module before it runs, so every process recompiles its lazily compiled functions. That takes a third of
 * start-up. A script's cache can be written after those functions have run.
 *
 * @param packages receives the names that are imported from each package that the loader provides
 * @param isLinked whether the loader provides this import
 */
export function libraryScript(packages: Record<string, string[]>, isLinked: (from: string) => boolean): Plugin {
  const linked: Linked = (statement) => {
    const from = statement.source.value
    if (!isLinked(from)) return undefined
    const names = statement.specifiers.map((one) => [importedName(one), one.local.name] as const)
    packages[from] = [...new Set([...(packages[from] ?? []), ...names.map(([name]) => name)])]
    return `{${names.map(([name, local]) => `${JSON.stringify(name)}:${local}`).join()}}=$package(${JSON.stringify(from)})`
  }
  return {
    name: 'library-script',
    generateBundle(_, files) {
      const chunks = Object.values(files).filter((file) => file.type === 'chunk')
      const library = chunks.find(({ fileName }) => fileName === MODULE)
      if (library === undefined) throw new Error(`the bundle has no ${MODULE}`)
      const parts: string[][] = []
      const passedOn = new Map<string, string>()
      for (const chunk of chunks) {
        if (chunk === library) continue
        chunk.code = withLinkedImports(chunk.code, chunk.fileName, linked)
        const names = importsFrom(MODULE, chunk.code)
        if (names.length === 0) continue
        if (chunk.moduleIds.length > 0) for (const name of names) passedOn.set(name, chunk.fileName)
        chunk.code = withPartImport(chunk.code, parts.push(names) - 1)
      }
      const { script, module, changing } = scriptOf(toAscii(library.code), parts, linked)
      // Imports become copies, so a chunk would miss later assignments to an exported `let`.
      for (const [name, fileName] of passedOn)
        if (changing.has(name)) throw new Error(`${fileName} imports '${changing.get(name)}', which changes`)
      library.code = module
      this.emitFile({ type: 'asset', fileName: SCRIPT, source: script.padEnd(EXTERNAL_STRING_LENGTH) })
    },
  }
}

interface LibraryScript {
  readonly script: string
  readonly module: string
  /** Exported `let` variables, keyed by export name. */
  readonly changing: ReadonlyMap<string, string>
}

/** @param parts the names that each other chunk imports */
function scriptOf(code: string, parts: readonly (readonly string[])[], linked: Linked): LibraryScript {
  const { body } = parseAst(code)
  const edits = [...linesOf(body), ...editsIn(body)]
  const given: string[] = []
  const modules: string[] = []
  const exported = new Map<string, string>()
  const lets = new Set<string>()
  for (const statement of body) {
    if (statement.type === 'ImportDeclaration') {
      const from = statement.source.value
      const builtin = isBuiltin(from)
      const source = (): string =>
        builtin ? `$builtin(${JSON.stringify(from)})` : `$modules[${modules.push(from) - 1}]`
      given.push(linked(statement) ?? declarationsOf(statement, source(), builtin))
      edits.push({ ...statement, text: '' })
    } else if (statement.type === 'ExportNamedDeclaration') {
      for (const { local, exported: name } of statement.specifiers) exported.set(nameOf(name), nameOf(local))
      edits.push({ ...statement, text: '' })
    } else if (statement.type === 'VariableDeclaration' && statement.kind === 'let') {
      for (const { id } of statement.declarations) if (id.type === 'Identifier') lets.add(id.name)
    }
  }
  // Exports are built per chunk on demand. One object with all of them costs 2 ms per start, which uses only a tenth.
  const takers = parts.map((names) => `()=>[${names.map((name) => exported.get(name)).join()}]`)
  const result = `const $parts=[${takers.join()}];return part=>$parts[part]()`
  const script = `(function(${PARAMETERS.join()}){'use strict';const ${given.join()};${edited(code, edits)}\n${result}})`
  // Compile now, so that syntax errors fail the build.
  void new Script(script, { filename: SCRIPT })
  return {
    script,
    module: moduleFor(script, modules),
    changing: new Map([...exported].filter(([, local]) => lets.has(local))),
  }
}

/** Puts each node on its own line. Node prints an error's source line, which could otherwise be 250 KB long. */
function linesOf(nodes: readonly { readonly start: number }[]): Edit[] {
  return nodes.map(({ start }) => ({ start, end: start, text: '\n' }))
}

/** Replaces `import.meta` and `import()` with the script's parameters. */
function editsIn(tree: unknown): Edit[] {
  if (typeof tree !== 'object' || tree === null) return []
  if (Array.isArray(tree)) return tree.flatMap(editsIn)
  const node = tree as { type?: string; start: number; end: number }
  if (node.type === 'ImportDeclaration') return []
  if (node.type === 'MetaProperty' && (tree as { meta: { name: string } }).meta.name === 'import')
    return [{ start: node.start, end: node.end, text: '$meta' }]
  // The body of a block or class.
  const { body } = tree as { body?: unknown }
  const inside = [...(Array.isArray(body) ? linesOf(body) : []), ...Object.values(tree).flatMap(editsIn)]
  return node.type === 'ImportExpression'
    ? [{ start: node.start, end: node.start + 'import'.length, text: '$import' }, ...inside]
    : inside
}

/** As in `{a: b} = source`; a built-in module is its own default export. */
function declarationsOf({ specifiers }: Import, source: string, builtin: boolean): string {
  const whole: string[] = []
  const parts: string[] = []
  for (const specifier of specifiers) {
    const { name } = specifier.local
    if (specifier.type === 'ImportNamespaceSpecifier') whole.push(`${name}=${source}`)
    else if (specifier.type === 'ImportSpecifier' && nameOf(specifier.imported) !== 'default')
      parts.push(`${JSON.stringify(nameOf(specifier.imported))}:${name}`)
    else whole.push(`${name}=${builtin ? source : `${source}.default`}`)
  }
  return [...whole, `{${parts.join()}}=${source}`].join()
}

function importedName(specifier: Import['specifiers'][number]): string {
  if (specifier.type === 'ImportSpecifier') return nameOf(specifier.imported)
  return specifier.type === 'ImportDefaultSpecifier' ? 'default' : '*'
}

/** Rewrites a chunk's imports of packages as calls to the loader. */
function withLinkedImports(code: string, file: string, linked: Linked): string {
  const edits = parseAst(code).body.flatMap((statement) => {
    const declaration = statement.type === 'ImportDeclaration' ? linked(statement) : undefined
    return declaration === undefined ? [] : { ...statement, text: `const${declaration};` }
  })
  const loader = posix.relative(posix.dirname(file), LOADER)
  return edits.length === 0 ? code : `import{loadPackage as $package}from"./${loader}";${edited(code, edits)}`
}

/** Rewrites a chunk's library import as a call to `$part`. */
function withPartImport(code: string, part: number): string {
  const edits: Edit[] = []
  for (const statement of parseAst(code).body) {
    if (statement.type !== 'ImportDeclaration' || !statement.source.value.endsWith(`/${MODULE}`)) continue
    const { start, end, specifiers, source } = statement
    const locals = specifiers.map(({ local }) => local.name).join()
    edits.push({ start, end, text: `import{${PART}}from"${source.value}";const[${locals}]=${PART}(${part});` })
  }
  if (edits.length !== 1) throw new Error(`imports ${MODULE} ${edits.length} times`)
  return edited(code, edits)
}

function importsFrom(file: string, code: string): string[] {
  return parseAst(code).body.flatMap((statement) =>
    statement.type === 'ImportDeclaration' && statement.source.value.endsWith(`/${file}`)
      ? statement.specifiers.flatMap((one) => (one.type === 'ImportSpecifier' ? nameOf(one.imported) : []))
      : [],
  )
}

/** Generates the module that runs the script and exports `$part`. */
function moduleFor(script: string, modules: readonly string[]): string {
  const hash = createHash('sha256').update(script).digest('hex').slice(0, 16)
  return `import { loadPackage, runLibrary } from './${LOADER}'
${modules.map((from, i) => `import * as m${i} from ${JSON.stringify(from)}`).join('\n')}
const traced = () => import('./${TRACED}')
export const ${PART} = runLibrary(import.meta, '${hash}')(
  import.meta, (id) => import(id), process.getBuiltinModule, loadPackage, [${modules.map((_, i) => `m${i}`).join()}])
`
}
