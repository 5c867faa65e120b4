// A process has one table of namespaces and one of error classes. Each refuses a name that another module has taken.
import { type Argument, type CallExpression, parseSync, Visitor } from 'oxc-parser'

export interface Registrations {
  /** Such as `namespace shop` or `error SoldOut`. */
  readonly names: readonly string[]
  /** True if the name of a module or an error is computed, so that it could be any name. */
  readonly hasUnknownName: boolean
  /** True if the name of an entity kind or a workflow is computed. */
  readonly computesKind: boolean
}

const COMPUTED_KIND = 'computed kind'
const MAY_REGISTER = /\b(expose|entity|workflow|registerError)[(<]/

/** The names that a module registers with `expose`, `entity`, `workflow` and `registerError`. */
export function registrationsOf(path: string, text: string): Registrations {
  const found: (string | undefined)[] = []
  if (MAY_REGISTER.test(text)) {
    const visitor = new Visitor({ CallExpression: (call) => void found.push(...namesOf(call)) })
    visitor.visit(parseSync(path, text).program)
  }
  return {
    names: found.filter((name) => name !== undefined).filter((name) => name !== COMPUTED_KIND),
    hasUnknownName: found.includes(undefined),
    computesKind: found.includes(COMPUTED_KIND),
  }
}

/** No name if the call registers nothing that can clash, and `undefined` for an unknown name. */
function namesOf({ callee, arguments: [first, second, third] }: CallExpression): (string | undefined)[] {
  if (callee.type !== 'Identifier' || first === undefined) return []
  switch (callee.name) {
    case 'expose':
      // The default namespace is the module's own path.
      return third === undefined ? [] : [literalName('namespace', third)]
    case 'entity':
    case 'workflow':
      return second === undefined ? [] : [literalName('namespace', second) ?? COMPUTED_KIND]
    case 'registerError':
      if (second !== undefined) return [literalName('error', second)]
      return [first.type === 'Identifier' ? `error ${first.name}` : undefined]
    default:
      return []
  }
}

function literalName(table: string, argument: Argument): string | undefined {
  return argument.type === 'Literal' ? `${table} ${String(argument.value)}` : undefined
}
