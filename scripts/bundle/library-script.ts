import { createHash } from 'node:crypto'
import { isBuiltin } from 'node:module'
import { Script } from 'node:vm'
import type { Plugin } from 'rolldown'
import { parseAst } from 'rolldown/parseAst'
import { runtimeCode } from './runtime-code.ts'

type Program = ReturnType<typeof parseAst>
type Statement = Program['body'][number]
type Import = Extract<Statement, { type: 'ImportDeclaration' }>

/** Files of the bundle: the library's code, and the module that runs it. */
const SCRIPT = 'library.js'
const MODULE = 'library.mjs'
/** The parameters that the module passes to the script. */
const PARAMETERS = ['$meta', '$import', '$builtin', '$modules'] as const
/** Node stores strings of at least this length outside V8's heap. The script is padded to it to keep the heap small. */
const EXTERNAL_STRING_LENGTH = 0xfb_ee9
/** The function that returns a chunk's imports from the library. */
const PART = '$part'

/**
 * Turns the library chunk into a script, plus a small module that runs it and exports its values.
 *
 * Node caches a module before it runs, so every process recompiles its lazily compiled functions. That takes a third of
 * start-up. A script's cache can be written after those functions have run.
 */
export function libraryScript(): Plugin {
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
        const names = importsFrom(MODULE, chunk.code)
        if (names.length === 0) continue
        if (chunk.moduleIds.length > 0) for (const name of names) passedOn.set(name, chunk.fileName)
        chunk.code = withPartImport(chunk.code, parts.push(names) - 1)
      }
      const { script, module, changing } = scriptOf(toAscii(library.code), parts)
      // Imports become copies, so a chunk would miss later assignments to an exported `let`.
      for (const [name, fileName] of passedOn)
        if (changing.has(name)) throw new Error(`${fileName} imports '${changing.get(name)}', which changes`)
      library.code = module
      this.emitFile({ type: 'asset', fileName: SCRIPT, source: script.padEnd(EXTERNAL_STRING_LENGTH) })
    },
  }
}

/** One character outside Latin-1 would double the memory that the source takes in each process. */
function toAscii(code: string): string {
  return code.replaceAll(/[^\0-\x7f]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

interface LibraryScript {
  readonly script: string
  readonly module: string
  /** Exported `let` variables, keyed by export name. */
  readonly changing: ReadonlyMap<string, string>
}

/** @param parts the names that each other chunk imports */
function scriptOf(code: string, parts: readonly (readonly string[])[]): LibraryScript {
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
      const source = builtin ? `$builtin(${JSON.stringify(from)})` : `$modules[${modules.push(from) - 1}]`
      given.push(...declarationsOf(statement, source, builtin))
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

interface Edit {
  readonly start: number
  readonly end: number
  readonly text: string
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

function edited(code: string, edits: readonly Edit[]): string {
  let at = 0
  let text = ''
  for (const edit of edits.toSorted((a, b) => a.start - b.start)) {
    text += code.slice(at, edit.start) + edit.text
    at = edit.end
  }
  return text + code.slice(at)
}

/** As in `{a: b} = source`; a built-in module is its own default export. */
function declarationsOf({ specifiers }: Import, source: string, builtin: boolean): string[] {
  const whole: string[] = []
  const parts: string[] = []
  for (const specifier of specifiers) {
    const { name } = specifier.local
    if (specifier.type === 'ImportNamespaceSpecifier') whole.push(`${name}=${source}`)
    else if (specifier.type === 'ImportSpecifier' && nameOf(specifier.imported) !== 'default')
      parts.push(`${JSON.stringify(nameOf(specifier.imported))}:${name}`)
    else whole.push(`${name}=${builtin ? source : `${source}.default`}`)
  }
  return parts.length === 0 ? whole : [...whole, `{${parts.join()}}=${source}`]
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

function nameOf(name: { readonly type: string }): string {
  return name.type === 'Literal'
    ? (name as unknown as { value: string }).value
    : (name as unknown as { name: string }).name
}

/** Generates the module that runs the script and exports `$part`. */
function moduleFor(script: string, modules: readonly string[]): string {
  const hash = createHash('sha256').update(script).digest('hex').slice(0, 16)
  const head = runtimeCode('cached-script.ts')
  return `${head}
${modules.map((from, i) => `import * as m${i} from ${JSON.stringify(from)}`).join('\n')}
export const ${PART} = runCached('${SCRIPT}', '${hash}')(
  import.meta, (id) => import(id), process.getBuiltinModule, [${modules.map((_, i) => `m${i}`).join()}])
`
}
