import { type AnyNode, parse, type Program } from 'acorn'
import { type Edit, nameOf } from './edit-code.ts'

/** A name that another module exports, or `*` for its namespace. */
export interface Imported {
  readonly from: string
  readonly name: string
}

/** An ES module, with the edits that turn it into the body of a function. */
export interface ModuleSource {
  readonly code: string
  readonly edits: Edit[]
  /** The specifiers that it imports, in order. */
  readonly requests: string[]
  /** By local name. */
  readonly imports: Map<string, Imported>
  /** A local name, or what is exported again. */
  readonly exports: Map<string, string | Imported>
  /** The specifiers of `export *`. */
  readonly stars: string[]
  /** Specifiers that are imported only for their effects. */
  readonly effects: string[]
  /** Each `import()`, by its place. */
  readonly lazy: { readonly start: number; readonly end: number; readonly from: string }[]
  /** Where imported names occur, declarations that shadow them included. `text` goes before a replacement. */
  readonly uses: (Edit & { readonly name: string })[]
  /** Names that a function assigns, so their values may change after the module has run. */
  readonly changing: Set<string>
  /** Names that are declared in any scope. */
  readonly declared: Set<string>
}

const ESCAPED = /\\[^\0-\x7f]/
const NEEDS_UNICODE: Record<string, RegExp> = {
  Literal: ESCAPED,
  TemplateElement: ESCAPED,
  TaggedTemplateExpression: /[^\0-\x7f]/,
}

/**
 * @param url an expression for `import.meta.url`
 * @throws Error if the module needs more than a function can offer
 */
export function readModule(code: string, url: string): ModuleSource {
  const module: ModuleSource = {
    code,
    edits: [],
    requests: [],
    imports: new Map(),
    exports: new Map(),
    stars: [],
    effects: [],
    lazy: [],
    uses: [],
    changing: new Set(),
    declared: new Set(),
  }
  let previous = 0
  const program = parse(code, {
    ecmaVersion: 'latest',
    sourceType: 'module',
    // Comments and indents are most of the text, which every process keeps in memory.
    onToken({ start, end }) {
      const gap = code.slice(previous, start)
      if (gap.length > 1)
        module.edits.push({ start: previous, end: start, text: /[\n\r\u2028\u2029]/.test(gap) ? '\n' : ' ' })
      previous = end
    },
  })
  const constants = program.body.flatMap((statement) => readStatement(statement, module))
  readCode(program, module, url)
  for (const name of constants) module.changing.delete(name)
  return module
}

/** Records and removes a statement's import or export. Returns the constants that it declares. */
function readStatement(node: Program['body'][number], module: ModuleSource): string[] {
  const replace = (end: number, text = ';'): number => module.edits.push({ start: node.start, end, text })
  const from = 'source' in node && node.source ? (node.source.value as string) : undefined
  if (from !== undefined) module.requests.push(from)
  if (node.type === 'ImportDeclaration') {
    if (node.specifiers.length === 0) module.effects.push(from!)
    for (const one of node.specifiers) {
      const whole = one.type === 'ImportNamespaceSpecifier' ? '*' : 'default'
      module.imports.set(one.local.name, { from: from!, name: 'imported' in one ? nameOf(one.imported) : whole })
    }
    replace(node.end)
  } else if (node.type === 'ExportAllDeclaration') {
    if (node.exported) module.exports.set(nameOf(node.exported), { from: from!, name: '*' })
    else module.stars.push(from!)
    replace(node.end)
  } else if (node.type === 'ExportDefaultDeclaration') {
    const { declaration } = node
    const name = declaration.type.endsWith('Declaration') && 'id' in declaration ? declaration.id?.name : undefined
    module.exports.set('default', name ?? '$grDefault')
    // The declaration's own start lies inside any parentheses.
    const keywords = /^export\s+default/.exec(module.code.slice(node.start, declaration.start))![0]
    replace(node.start + keywords.length, name === undefined ? ';const $grDefault=' : ';')
    module.edits.push({ start: node.end, end: node.end, text: ';' })
  } else if (node.type === 'ExportNamedDeclaration') {
    for (const { local, exported } of node.specifiers)
      module.exports.set(nameOf(exported), from === undefined ? nameOf(local) : { from, name: nameOf(local) })
    replace(node.declaration?.start ?? node.end)
    if (!node.declaration) return []
    for (const name of namesIn(node.declaration)) module.exports.set(name, name)
    return readStatement(node.declaration, module)
  }
  return node.type === 'VariableDeclaration' && node.kind === 'const' ? namesIn(node) : []
}

/** The names that a declaration or an assignment's target binds. */
function namesIn(node: AnyNode | null | undefined): string[] {
  if (!node) return []
  if (node.type === 'Identifier') return [node.name]
  if (node.type === 'VariableDeclaration') return node.declarations.flatMap(namesIn)
  if (node.type === 'ArrayPattern') return node.elements.flatMap(namesIn)
  if (node.type === 'ObjectPattern') return node.properties.flatMap(namesIn)
  if (node.type === 'Property') return namesIn(node.value)
  if (node.type === 'RestElement') return namesIn(node.argument)
  if (node.type === 'AssignmentPattern') return namesIn(node.left)
  return 'id' in node ? namesIn(node.id) : []
}

function readCode(program: Program, module: ModuleSource, url: string): void {
  const visit = (node: AnyNode, inFunction: boolean, before = ''): unknown => {
    const { start, end } = node
    if (node.type === 'Identifier')
      return module.imports.has(node.name) && module.uses.push({ start, end, text: before, name: node.name })
    if (node.type === 'MemberExpression' && module.code.slice(start, end) === 'import.meta.url')
      return module.edits.push({ start, end, text: url })
    if (node.type === 'ImportExpression' && node.source.type === 'Literal')
      return module.lazy.push({ start, end, from: String(node.source.value) })
    if (node.type === 'ImportExpression' || (node.type === 'MetaProperty' && node.meta.name === 'import'))
      throw new Error(`it uses ${module.code.slice(start, end)}`)
    if (node.type === 'AwaitExpression' && !inFunction) throw new Error('it uses top-level await')
    // The script is written in ASCII, which would change their meaning.
    if (NEEDS_UNICODE[node.type]?.test(module.code.slice(start, end))) throw new Error('it has raw text outside ASCII')
    if (inFunction) {
      const isAssignment = /^(Assignment|Update)Expression$|^For(In|Of)/.test(node.type)
      const { left, argument } = node as { left?: AnyNode; argument?: AnyNode }
      if (isAssignment) for (const name of namesIn(left ?? argument)) module.changing.add(name)
    }
    const { params = [], param } = node as { params?: AnyNode[]; param?: AnyNode }
    for (const name of [...params, param, 'id' in node ? node.id : null].flatMap(namesIn)) module.declared.add(name)
    const inside = inFunction || node.type.includes('Function') || node.type === 'PropertyDefinition'
    const key = node.type === 'Property' && node.shorthand ? `${nameOf(node.key)}:` : ''
    for (const [field, value] of Object.entries(node) as [string, AnyNode | (AnyNode | null)[] | null][]) {
      if (typeof value !== 'object' || value === null || field === 'label') continue
      if ((field === 'key' || field === 'property') && !(node as { computed?: boolean }).computed) continue
      for (const child of Array.isArray(value) ? value : [value]) if (child?.type) visit(child, inside, key)
    }
    return undefined
  }
  visit(program, false)
}
