// A process has one table of namespaces and one of error classes. Each refuses a name that another module has taken.
import { type Argument, type CallExpression, parseSync, Visitor } from 'oxc-parser'

export interface Registrations {
  /** Such as `namespace shop` or `error SoldOut`. */
  readonly names: readonly string[]
  /** True if a name is computed, so that it could be any name. */
  readonly hasUnknownName: boolean
}

const MAY_REGISTER = /\b(expose|entity|workflow|registerError)[(<]/

/** The names that a module registers with `expose`, `entity`, `workflow` and `registerError`. */
export function registrationsOf(path: string, text: string): Registrations {
  const found: (string | undefined)[] = []
  if (MAY_REGISTER.test(text)) {
    const visitor = new Visitor({ CallExpression: (call) => void found.push(...namesOf(call)) })
    visitor.visit(parseSync(path, text).program)
  }
  return { names: found.filter((name) => name !== undefined), hasUnknownName: found.includes(undefined) }
}

/** No name if the call registers nothing that can clash, and `undefined` for a name that is computed. */
function namesOf({ callee, arguments: [first, second, third] }: CallExpression): (string | undefined)[] {
  if (callee.type !== 'Identifier' || first === undefined) return []
  switch (callee.name) {
    case 'expose':
      // The default namespace is the module's own path.
      return third === undefined ? [] : [literalName('namespace', third)]
    case 'entity':
    case 'workflow':
      return second === undefined ? [] : [literalName('namespace', second)]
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
