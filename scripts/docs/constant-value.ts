import type { ESTree } from 'rolldown/utils'
import { type Declared, propertiesOf, resolve, type Source, textOf } from './source.ts'

const OPERATORS: Record<string, (a: number, b: number) => number> = {
  '+': (a, b) => a + b,
  '-': (a, b) => a - b,
  '*': (a, b) => a * b,
  '/': (a, b) => a / b,
  '**': (a, b) => a ** b,
}

/** The value of a constant that is arithmetic on numbers and other constants. Otherwise `NaN`. */
export function constantValue(declared: Declared | undefined): number {
  if (declared?.node.type === 'Property') return evaluate(declared.source, declared.node.value)
  return declared?.node.type === 'VariableDeclarator' ? evaluate(declared.source, declared.node.init) : Number.NaN
}

function evaluate(source: Source, node: ESTree.Node | null): number {
  switch (node?.type) {
    case 'Literal':
      return typeof node.value === 'number' ? node.value : Number.NaN
    case 'ParenthesizedExpression':
      return evaluate(source, node.expression)
    case 'BinaryExpression':
      return OPERATORS[node.operator]?.(evaluate(source, node.left), evaluate(source, node.right)) ?? Number.NaN
    case 'Identifier':
      return constantValue(resolve(source, node.name)[0])
    case 'MemberExpression': {
      const properties = resolve(source, textOf(source, node.object)).flatMap(propertiesOf)
      return constantValue(properties.find(({ name }) => name === textOf(source, node.property)))
    }
    default:
      return Number.NaN
  }
}
