// Prints a type for a reader, without the parts that only steer inference or make the compiler refuse a mistake.
import type { ESTree } from 'rolldown/utils'
import { resolve, type Source, textOf } from './source.ts'

/** Whether the project's own generic types keep their type arguments. */
export type Detail = 'full' | 'brief'

/** What to print in place of a helper type, from its printed type arguments. */
const PLAIN_FORMS = new Map<string, (...args: string[]) => string>([
  ['NoInfer', (type) => type],
  ['Readonly', (type) => type],
  ['ModuleMeta', () => '{ url: string }'],
  ['ListedFunction', (self, _listed, args, result) => `(self: ${self}, ...args: ${args}) => ${result}`],
  ['SchemasOf', () => 'StandardSchema[]'],
  ['ArgumentSchemas', () => '(StandardSchema | { items: StandardSchema })[]'],
  ['Received', () => 'unknown'],
  ['SignalValue', (signals, name) => `${signals}[${name}]`],
])

/** Helper types that only cause compile errors. An overload or a part of an intersection with one is left out. */
export const COMPILER_CHECK = /\b(?:LastMigrationCheck|ReturnsValue|WrongName)\b/

export function plainType(source: Source, node: ESTree.Node, detail: Detail): string {
  const show = (part: ESTree.Node): string => plainType(source, part, detail)
  if (node.type === 'TSTypeReference') {
    const name = textOf(source, node.typeName)
    const form = PLAIN_FORMS.get(name)
    if (form) return form(...(node.typeArguments?.params.map(show) ?? []))
    if (detail === 'brief' && resolve(source, name).length > 0) return name
  }
  if (node.type === 'TSIntersectionType') {
    const parts = node.types.filter((part) => !COMPILER_CHECK.test(textOf(source, part))).map(show)
    return parts.join(' & ').replace(/^Omit<(\w+), (.+)> & Pick<\1, \2>$/, '$1')
  }
  if (node.type === 'TSConditionalType' && node.falseType.type === 'TSNeverKeyword') return show(node.trueType)
  if (node.type === 'TSArrayType' && node.elementType.type === 'TSTypeReference') return arrayOf(show(node.elementType))
  const text = replaceChildren(source, node, show)
  if (node.type === 'TSPropertySignature' && node.optional) return text.replace(/\s*\| undefined(?=;?$)/, '')
  if (node.type === 'TSMappedType' && node.optional === true) return text.replace(/\s*\| undefined(?=\s*\}$)/, '')
  // A type that a kind or workflow carries in a hidden property, such as Kind['~kind']['view'], is printed as View.
  return text.replace(/^\w+\['~\w+'\]\['(\w)(\w*)'\]$/, (_, first: string, rest: string) => first.toUpperCase() + rest)
}

/** A plain form may need parentheses that its helper type did not. */
function arrayOf(element: string): string {
  return element.replace(/<[^]*>/, '').includes(' ') ? `(${element})[]` : `${element}[]`
}

function replaceChildren(source: Source, node: ESTree.Node, show: (child: ESTree.Node) => string): string {
  const values: unknown[] = Object.values(node).flat()
  let text = ''
  let at = node.start
  for (const child of values.filter(isNode).toSorted((a, b) => a.start - b.start)) {
    text += source.text.slice(at, child.start) + show(child)
    at = child.end
  }
  return text + source.text.slice(at, node.end)
}

function isNode(value: unknown): value is ESTree.Node {
  return typeof value === 'object' && value !== null && 'start' in value
}
