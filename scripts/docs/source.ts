// Parses the sources, and follows names to their declarations. TypeScript 7 has no stable API for this.
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path/posix'
import { type ESTree, parseSync } from 'rolldown/utils'

export const projectRoot = new URL('../../', import.meta.url)

export interface Source {
  /** From the project's root. */
  readonly path: string
  readonly text: string
  readonly statements: readonly (ESTree.Statement | ESTree.Directive)[]
  readonly comments: ReturnType<typeof parseSync>['comments']
}

/** A named piece of code: a top-level declaration, or a member of one. */
export interface Declared {
  readonly source: Source
  readonly name: string
  readonly node: ESTree.Node
  /** Where its statement starts, which is where its docstring ends. */
  readonly start: number
}

const parsed = new Map<string, Source>()

export function parseSource(path: string, text: string): Source {
  const { program, comments, errors } = parseSync(path, text)
  if (errors[0]) throw new Error(`${path}: ${errors[0].message}`)
  const source = { path, text, statements: program.body, comments }
  parsed.set(path, source)
  return source
}

export function readSource(path: string): Source {
  return parsed.get(path) ?? parseSource(path, readFileSync(new URL(path, projectRoot), 'utf8'))
}

function importedSource(importer: Source, specifier: string): Source {
  return readSource(join(dirname(importer.path), specifier))
}

export function textOf(source: Source, { start, end }: ESTree.Span): string {
  return source.text.slice(start, end)
}

export function declarationsIn(source: Source): Declared[] {
  return source.statements.flatMap((statement) => {
    const inner = statement.type === 'ExportNamedDeclaration' ? statement.declaration : statement
    const nodes = inner?.type === 'VariableDeclaration' ? inner.declarations : [inner]
    return nodes.flatMap((node) =>
      node && 'id' in node && node.id
        ? [{ source, name: textOf(source, node.id).split(':')[0]!, node, start: statement.start }]
        : [],
    )
  })
}

/** What `name` means in a file: one declaration, or a function's overloads. Nothing if it is not the project's. */
export function resolve(source: Source, name: string): Declared[] {
  const own = declarationsIn(source).filter((declared) => declared.name === name)
  if (own.length > 0) return own
  for (const statement of source.statements) {
    if (statement.type !== 'ImportDeclaration' && statement.type !== 'ExportNamedDeclaration') continue
    if (!statement.source?.value.startsWith('.')) continue
    for (const one of statement.specifiers) {
      const [here, there] =
        one.type === 'ExportSpecifier' ? [one.exported, one.local] : [one.local, 'imported' in one && one.imported]
      if (there && textOf(source, here) === name)
        return resolve(importedSource(source, statement.source.value), textOf(source, there))
    }
  }
  return []
}

/** The properties of a constant that is an object literal. */
export function propertiesOf({ source, node }: Declared): Declared[] {
  let value = node.type === 'VariableDeclarator' ? node.init : undefined
  while (value?.type === 'TSAsExpression' || value?.type === 'TSSatisfiesExpression') value = value.expression
  if (value?.type !== 'ObjectExpression') return []
  return value.properties.flatMap((one) =>
    one.type === 'Property' ? [{ source, name: textOf(source, one.key), node: one, start: one.start }] : [],
  )
}
