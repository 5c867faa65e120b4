import { type AnyNode, type ExportDefaultDeclaration, parse, type Program } from 'acorn'
import { type Edit, nameOf, type Span } from './edit-code.ts'

/** A name that another module exports, or `*` for its namespace. */
export interface Imported {
  readonly from: string
  readonly name: string
}

/** A place where an imported name occurs. It may also be a declaration that shadows the import. */
export interface Use extends Span {
  readonly name: string
  /** `called` is a callee or a template's tag, and `shorthand` a property such as `{ name }`. */
  readonly kind: 'plain' | 'called' | 'shorthand'
}

/** An ES module, with the edits that turn it into the body of a function. */
export interface ModuleSource {
  readonly code: string
  /** They remove its import and export syntax. */
  readonly edits: Edit[]
  /** The comments and white space between tokens, except single characters. */
  readonly gaps: Span[]
  /** The specifiers that it imports, in order. */
  readonly requests: string[]
  /** By local name. */
  readonly imports: Map<string, Imported>
  /** A local name, or what is exported again. */
  readonly exports: Map<string, string | Imported>
  /** The specifiers of `export *`. */
  readonly stars: string[]
  /** Each `import()`. `from` is undefined if the specifier is computed. */
  readonly lazy: (Span & { readonly from: string | undefined })[]
  /** Each `import.meta`, with the property that is read from it. */
  readonly metas: Span[]
  readonly uses: Use[]
  /** Names that a function assigns, so their values may change after the module has run. */
  readonly changing: Set<string>
  /** Names that are declared in any scope. */
  readonly declared: Set<string>
}

/** The local name of an anonymous default function, which is hoisted. Its `name` must be set to "default". */
export const DEFAULT_FUNCTION = '$grFunction'

const ESCAPED = /\\[^\0-\x7f]/
const NEEDS_UNICODE: Record<string, RegExp> = {
  Literal: ESCAPED,
  TemplateElement: ESCAPED,
  TaggedTemplateExpression: /[^\0-\x7f]/,
}

/** @throws Error if the module needs more than a function can offer */
export function readModule(code: string): ModuleSource {
  const module: ModuleSource = {
    code,
    edits: [],
    gaps: [],
    requests: [],
    imports: new Map(),
    exports: new Map(),
    stars: [],
    lazy: [],
    metas: [],
    uses: [],
    changing: new Set(),
    declared: new Set(),
  }
  let previous = 0
  const program = parse(code, {
    ecmaVersion: 'latest',
    sourceType: 'module',
    onToken({ start, end }) {
      if (start - previous > 1) module.gaps.push({ start: previous, end: start })
      previous = end
    },
  })
  const constants = program.body.flatMap((statement) => readStatement(statement, module))
  readCode(program, module)
  for (const name of constants) module.changing.delete(name)
  return module
}

/** The edit that puts an expression in the place of an imported name. It must not start with a bracket. */
export function replaceUse({ start, end, name, kind }: Use, expression: string): Edit {
  return { start, end, text: kind === 'shorthand' ? `${name}:${expression}` : expression }
}

/** Records and removes a statement's import or export. Returns the constants that it declares. */
function readStatement(node: Program['body'][number], module: ModuleSource): string[] {
  const replace = (end: number, text = ';'): number => module.edits.push({ start: node.start, end, text })
  const from = 'source' in node && node.source ? (node.source.value as string) : undefined
  if (from !== undefined) module.requests.push(from)
  if (node.type === 'ImportDeclaration') {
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
    readDefault(node, module)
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

function readDefault({ start, end, declaration }: ExportDefaultDeclaration, module: ModuleSource): void {
  const name = declaration.type.endsWith('Declaration') && 'id' in declaration ? declaration.id?.name : undefined
  // The declaration's own start lies inside any parentheses.
  const keywords = { start, end: endOfMatch(module, start, /export\s+default/y) }
  if (name !== undefined) {
    module.exports.set('default', name)
    module.edits.push({ ...keywords, text: ';' })
  } else if (declaration.type === 'FunctionDeclaration') {
    const at = endOfMatch(module, declaration.start, /(async\s+)?function\s*(\*\s*)?(?=\()/y)
    module.exports.set('default', DEFAULT_FUNCTION)
    module.edits.push({ ...keywords, text: ';' }, { start: at, end: at, text: ` ${DEFAULT_FUNCTION}` })
  } else {
    // The property gives an anonymous class or function the name "default".
    const last = module.code[end - 1] === ';' ? end - 1 : end
    module.exports.set('default', '$grDefault')
    module.edits.push({ ...keywords, text: ';const $grDefault={default:' }, { start: last, end, text: '}.default;' })
  }
}

function endOfMatch({ code }: ModuleSource, start: number, sticky: RegExp): number {
  sticky.lastIndex = start
  if (!sticky.test(code)) throw new Error('it has a comment inside `export default`')
  return sticky.lastIndex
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

/** Whether a node runs later than its module, and whether it has an `arguments` of its own. */
interface Place {
  readonly inFunction: boolean
  readonly hasArguments: boolean
}

function readCode(program: Program, module: ModuleSource): void {
  const visit = (node: AnyNode, place: Place, kind: Use['kind']): void => {
    const { start, end } = node
    checkNode(node, place, module.code)
    if (node.type === 'Identifier') {
      if (module.imports.has(node.name)) module.uses.push({ start, end, name: node.name, kind })
      return
    }
    if (isImportMeta(node.type === 'MemberExpression' && !node.computed ? node.object : node)) {
      module.metas.push({ start, end })
      return
    }
    if (node.type === 'ImportExpression')
      module.lazy.push({ start, end, from: node.source.type === 'Literal' ? String(node.source.value) : undefined })
    readBindings(node, place, module)
    const inside = {
      inFunction: place.inFunction || node.type.includes('Function') || node.type === 'PropertyDefinition',
      hasArguments: place.hasArguments || node.type.startsWith('Function'),
    }
    for (const [field, value] of Object.entries(node) as [string, AnyNode | (AnyNode | null)[] | null][]) {
      if (typeof value !== 'object' || value === null || field === 'label') continue
      if ((field === 'key' || field === 'property') && !(node as { computed?: boolean }).computed) continue
      for (const child of Array.isArray(value) ? value : [value])
        if (child?.type) visit(child, inside, kindOfUse(node, field))
    }
  }
  visit(program, { inFunction: false, hasArguments: false }, 'plain')
}

function isImportMeta(node: AnyNode): boolean {
  return node.type === 'MetaProperty' && node.meta.name === 'import'
}

function kindOfUse(parent: AnyNode, field: string): Use['kind'] {
  if (parent.type === 'Property' && parent.shorthand) return 'shorthand'
  return field === 'tag' || (field === 'callee' && parent.type === 'CallExpression') ? 'called' : 'plain'
}

/** @throws Error if the node would mean something else in the script */
function checkNode(node: AnyNode, { inFunction, hasArguments }: Place, code: string): void {
  if (node.type === 'AwaitExpression' && !inFunction) throw new Error('it uses top-level await')
  // The script is written in ASCII.
  if (NEEDS_UNICODE[node.type]?.test(code.slice(node.start, node.end))) throw new Error('it has raw text outside ASCII')
  if (node.type !== 'Identifier') return
  // These would see the function around the module.
  if (node.name === 'eval' || (node.name === 'arguments' && !hasArguments) || /^\$gr($|[A-Z])/.test(node.name))
    throw new Error(`it uses the name ${node.name}`)
}

/** Records the names that a node declares or assigns. */
function readBindings(node: AnyNode, { inFunction }: Place, { changing, declared }: ModuleSource): void {
  if (inFunction && /^(Assignment|Update)Expression$|^For(In|Of)/.test(node.type)) {
    const { left, argument } = node as { left?: AnyNode; argument?: AnyNode }
    for (const name of namesIn(left ?? argument)) changing.add(name)
  }
  const { params = [], param } = node as { params?: AnyNode[]; param?: AnyNode }
  for (const name of [...params, param, 'id' in node ? node.id : null].flatMap(namesIn)) declared.add(name)
}
