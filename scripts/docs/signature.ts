import type { ESTree } from 'rolldown/utils'
import { keysOf } from './members.ts'
import { COMPILER_CHECK, type Detail, plainType } from './plain-type.ts'
import { type Declared, type Source, textOf } from './source.ts'

export const MAX_SIGNATURE_LENGTH = 160

/** A function or member on one line, without type parameters. One that is too long also loses type arguments. */
export function signatureOf(declared: Declared): string {
  const full = showSignature(declared, 'full')
  return full.length > MAX_SIGNATURE_LENGTH ? showSignature(declared, 'brief') : full
}

function showSignature({ source, name, node }: Declared, detail: Detail): string {
  const callable = callableOf(node)
  const type = callable ? showType(source, callable.returnType, detail) : fieldType({ source, node })
  const isGetter = 'kind' in node && node.kind === 'get'
  const named = 'optional' in node && node.optional ? `${name}?` : name
  const head = callable && !isGetter ? `${named}(${showParameters(source, callable.params, detail)})` : named
  return type === '' || type === 'void' ? head : `${head}: ${type}`
}

/** The signatures of a function's declarations. Overloads hide that of their implementation. */
export function signaturesOf(declarations: readonly Declared[]): string[] {
  const hasImplementation = declarations.length > 1 && declarations[0]!.node.type !== 'TSMethodSignature'
  const signatures = declarations.slice(0, hasImplementation ? -1 : undefined).map(signatureOf)
  return [...new Set(signatures)].filter((signature) => !COMPILER_CHECK.test(signature))
}

export function callableOf(node: ESTree.Node): ESTree.Function | ESTree.TSMethodSignature | undefined {
  if (node.type === 'MethodDefinition') return node.value
  const isCallable =
    node.type === 'FunctionDeclaration' || node.type === 'TSDeclareFunction' || node.type === 'TSMethodSignature'
  return isCallable ? node : undefined
}

export function fieldType({ source, node }: Pick<Declared, 'source' | 'node'>): string {
  if (node.type === 'TSTypeAliasDeclaration') {
    const isListed = node.typeAnnotation.type === 'TSIndexedAccessType' && textOf(source, node).endsWith(')[number]')
    return isListed ? `'${keysOf(source, node).join("' | '")}'` : oneLine(textOf(source, node.typeAnnotation))
  }
  return node.type === 'TSPropertySignature' || node.type === 'PropertyDefinition'
    ? showType(source, node.typeAnnotation, 'full')
    : ''
}

function showParameters(source: Source, parameters: readonly ESTree.ParamPattern[], detail: Detail): string {
  return parameters
    .map((one) => showParameter(source, one, detail))
    .filter((text) => !text.startsWith('this:'))
    .join(', ')
}

function showParameter(source: Source, parameter: ESTree.ParamPattern, detail: Detail): string {
  const [, name = 'options'] = /^((?:\.\.\.)?\w+)/.exec(textOf(source, parameter)) ?? []
  const hasDefault = parameter.type === 'AssignmentPattern'
  const target = hasDefault ? parameter.left : parameter
  const type = 'typeAnnotation' in target ? showType(source, target.typeAnnotation, detail) : ''
  const optional = hasDefault || ('optional' in target && target.optional) ? '?' : ''
  return type === '' ? `${name}${optional}` : `${name}${optional}: ${type}`
}

function showType(source: Source, annotation: ESTree.TSTypeAnnotation | null | undefined, detail: Detail): string {
  return annotation ? oneLine(plainType(source, annotation.typeAnnotation, detail)) : ''
}

function oneLine(type: string): string {
  return type
    .replaceAll(/\/\*[^]*?\*\/|\breadonly /g, '')
    .replaceAll(/(?<=[\w>\]'])\n\s*(?=\w+\??:)/g, '; ')
    .replaceAll(/\s+/g, ' ')
    .replaceAll(/(?<=[(<]) |,? (?=[)>])/g, '')
    .replaceAll(/^ ?\| |(?:, (?:void|undefined|never))+(?=>)/g, '')
}
