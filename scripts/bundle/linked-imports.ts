import { isBuiltin } from 'node:module'
import { isAbsolute } from 'node:path'

/** Packages that Node loads: the command's, which starts without the others, and those that few processes use. */
export const LEFT_TO_NODE: ReadonlySet<string> = new Set([
  'commander',
  'opentelemetry-api-1.3',
  '@achingbrain/nat-port-mapper',
  'multicast-dns',
  'ws',
  'js-tokens',
  'croner',
  'picomatch',
  'ignore',
  'semver/functions/satisfies.js',
  'yaml',
])

/** An export's name, or `*` for the namespace, and the name that the importer gives it. */
export type Binding = readonly [name: string, local: string]

export function isPackage(id: string): boolean {
  return /^[@\w]/.test(id) && !isAbsolute(id) && !isBuiltin(id)
}

export function isLinked(id: string): boolean {
  return isPackage(id) && !LEFT_TO_NODE.has(id)
}

/** Collects what the bundle imports from the packages that the loader provides. */
export class LinkedImports {
  /** The imported names, by specifier. */
  readonly entries: Record<string, string[]> = {}

  /** Returns the declaration that replaces an import. */
  declare(from: string, bindings: readonly Binding[]): string {
    this.entries[from] = [...new Set([...(this.entries[from] ?? []), ...bindings.map(([name]) => name)])]
    return `const${patternOf(bindings)}=$package(${JSON.stringify(from)});`
  }
}

/** Returns the declaration that replaces an import of Node's. @param builtin an expression for that module */
export function declareBuiltin(builtin: string, bindings: readonly Binding[]): string {
  // A built-in module is its own default export.
  const isWhole = ([name]: Binding): boolean => name === '*' || name === 'default'
  const named = patternOf(bindings.filter((binding) => !isWhole(binding)))
  const targets = [...bindings.filter(isWhole).map(([, local]) => local), named]
  return `const ${targets.map((target) => `${target}=${builtin}`).join()};`
}

/** As in `{"a":b}`. */
export function patternOf(bindings: readonly Binding[]): string {
  return `{${bindings.map(([name, local]) => `${JSON.stringify(name)}:${local}`).join()}}`
}
