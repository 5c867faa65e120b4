// The last release refuses a record that lists more than 16 groups or 64 modules. So an actor with many kinds of entities
// puts the rest under two further keys.
import * as v from '../../node/input/shapes.ts'
import { MAX_GROUPS } from './metadata.ts'

/** The modules of one actor, including its kinds of entities and its workflows. */
export const MAX_MODULES = 256
/** The modules in a record's own list. */
export const LISTED_MODULES = 64

/** The group of the actors that serve a kind of entity. Their records also have the kind as a module. */
export function groupOfKind(kind: string): string {
  return `entity:${kind}`
}

interface Lists {
  readonly modules: readonly string[]
  readonly groups: readonly string[]
}

interface Overflow {
  readonly modules?: readonly string[] | undefined
  /** The positions of the modules whose groups are not listed. */
  readonly kinds?: readonly number[] | undefined
}

export function overflowFields(moduleBytes: number): { [Name in keyof Overflow]-?: v.Shape<Overflow[Name]> } {
  return {
    modules: v.optional(v.list(v.utf8(1, moduleBytes), MAX_MODULES - LISTED_MODULES)),
    kinds: v.optional(v.list(v.integer(0, MAX_MODULES - 1), MAX_MODULES)),
  }
}

/** Returns what every release reads, and the metadata entries with the rest. */
export function splitOverflow({ modules, groups }: Lists): Lists & { readonly entries: [string, unknown][] } {
  const excess = Math.max(0, groups.length - MAX_GROUPS)
  const ofKinds = excess === 0 ? [] : [...modules.keys()].filter((at) => groups.includes(groupOfKind(modules[at]!)))
  const kinds = ofKinds.slice(-excess)
  const unlisted = new Set(kinds.map((at) => groupOfKind(modules[at]!)))
  const entries: [string, unknown][] = []
  if (modules.length > LISTED_MODULES) entries.push(['modules', modules.slice(LISTED_MODULES)])
  if (kinds.length > 0) entries.push(['kinds', kinds])
  return { modules: modules.slice(0, LISTED_MODULES), groups: groups.filter((group) => !unlisted.has(group)), entries }
}

export function joinOverflow(listed: Lists, overflow: Overflow): Lists {
  const modules = [...listed.modules, ...(overflow.modules ?? [])]
  const ofKinds = (overflow.kinds ?? []).filter((at) => at < modules.length).map((at) => groupOfKind(modules[at]!))
  return {
    modules,
    groups: ofKinds.length === 0 ? listed.groups : [...new Set([...listed.groups, ...ofKinds])].toSorted(),
  }
}
