// Finds the types that a page's signatures name, but that no entry file exports.
import { type Area, locate } from './api-areas.ts'
import { type Declared, resolve, type Source, textOf } from './source.ts'

export interface Mention {
  /** The file in which the names of `text` are looked up. */
  readonly source: Source
  readonly text: string
}

/** Includes those that their definitions name in turn. */
export function helperTypesOf(mentions: readonly Mention[], areas: readonly Area[]): Declared[] {
  const found = new Map<string, Declared>()
  const visit = ({ source, text }: Mention): void => {
    for (const name of typeNamesIn(text)) {
      const [declared] = resolve(source, name)
      if (!declared || found.has(name) || locate(areas, declared)) continue
      found.set(name, declared)
      visit({ source: declared.source, text: textOf(declared.source, declared.node) })
    }
  }
  mentions.forEach(visit)
  return [...found.keys()].toSorted().map((name) => found.get(name)!)
}

export function typeNamesIn(code: string): string[] {
  return code.replaceAll(/\/\*[^]*?\*\/|\/\/.*|'[^']*'/g, '').match(/\b[A-Z]\w*/g) ?? []
}
