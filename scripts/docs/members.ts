import type { ESTree } from 'rolldown/utils'
import { docstringOf } from './docstring.ts'
import { type Declared, propertiesOf, resolve, type Source, textOf } from './source.ts'

export interface Member extends Declared {
  /** The types through which it is inherited, nearest first. */
  readonly through: readonly Declared[]
}

/** The public fields and methods of a type, class or object, with those that it inherits or intersects. */
export function membersOf(declared: Declared): Member[] {
  const { source, node } = declared
  switch (node.type) {
    case 'TSInterfaceDeclaration':
      return override(
        ownMembers(source, node.body.body),
        node.extends.flatMap((base) => membersOfType(source, base)),
      )
    case 'TSTypeAliasDeclaration':
      return membersOfType(source, node.typeAnnotation)
    case 'ClassDeclaration': {
      // Any other base class has an entry of its own.
      const bases = node.superClass ? resolve(source, textOf(source, node.superClass)).filter(isAbstract) : []
      return override(ownMembers(source, node.body.body), bases.flatMap(membersOf))
    }
    default:
      return propertiesOf(declared).map((property) => ({
        ...(resolve(source, property.name)[0] ?? property),
        through: [],
      }))
  }
}

function isAbstract({ node }: Declared): boolean {
  return node.type === 'ClassDeclaration' && node.abstract === true
}

function ownMembers(source: Source, nodes: readonly (ESTree.TSSignature | ESTree.ClassElement)[]): Member[] {
  return nodes.flatMap((node) => {
    if (!('key' in node) || node.key.type !== 'Identifier' || node.computed || node.key.name === 'constructor')
      return []
    if ('accessibility' in node && node.accessibility === 'protected') return []
    const member = { source, name: node.key.name, node, start: node.start, through: [] }
    return docstringOf(member)?.tags.has('internal') ? [] : [member]
  })
}

function override(own: readonly Member[], inherited: readonly Member[]): Member[] {
  return [...own, ...inherited.filter(({ name }) => !own.some((member) => member.name === name))]
}

function membersOfType(source: Source, type: ESTree.TSType | ESTree.TSInterfaceHeritage): Member[] {
  if (type.type === 'TSTypeLiteral') return ownMembers(source, type.members)
  if (type.type === 'TSTypeQuery') return resolve(source, textOf(source, type.exprName)).flatMap(membersOf)
  if (type.type === 'TSIntersectionType') return type.types.flatMap((part) => membersOfType(source, part))
  if (type.type !== 'TSTypeReference' && type.type !== 'TSInterfaceHeritage') return []
  const name = textOf(source, type.type === 'TSTypeReference' ? type.typeName : type.expression)
  const [of, keys] = type.typeArguments?.params ?? []
  if (of && ['Partial', 'Required', 'Readonly'].includes(name)) return membersOfType(source, of)
  if (of && keys && (name === 'Pick' || name === 'Omit')) {
    const named = keysOf(source, keys)
    return membersOfType(source, of).filter((member) => named.includes(member.name) === (name === 'Pick'))
  }
  return resolve(source, name).flatMap((base) =>
    membersOf(base).map((member) => ({ ...member, through: [base, ...member.through] })),
  )
}

/** The keys that a type such as `'a' | keyof B` or `(typeof KEYS)[number]` names. */
export function keysOf(source: Source, node: ESTree.Node): string[] {
  if (node.type === 'TSUnionType') return node.types.flatMap((part) => keysOf(source, part))
  if (node.type === 'TSTypeOperator') return membersOfType(source, node.typeAnnotation).map(({ name }) => name)
  if (node.type === 'TSTypeAliasDeclaration') return keysOf(source, node.typeAnnotation)
  const text = textOf(source, node)
  const [named] = resolve(source, /^(?:\(typeof )?(\w+)(?:\)\[number\])?$/.exec(text)?.[1] ?? '')
  if (named) return keysOf(named.source, named.node)
  const keys = text.match(/(?<=')[\w-]+(?=')/g)
  if (!keys) throw new Error(`${source.path}: cannot tell which keys ${text} names`)
  return keys
}
