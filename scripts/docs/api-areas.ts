// Sorts the exports of all entry files into the areas of the API reference. Each name belongs to one area.
import { docstringOf, requireDocstring } from './docstring.ts'
import { type Export, sectionsOf } from './exports.ts'
import { type Member, membersOf } from './members.ts'
import { callableOf } from './signature.ts'
import { type Declared, readSource, type Source } from './source.ts'

/** The entry files, by the name that users import. */
const ENTRY_FILES = {
  greenroom: 'index.ts',
  'greenroom/testing': 'testing/index.ts',
  'greenroom/web': 'web/index.ts',
  'greenroom/observe': 'observe.ts',
  'greenroom/admin': 'admin.ts',
  'greenroom/store': 'store.ts',
}

/** The section of index.ts whose names are described under their sub-paths. */
const SPECIALIST = 'Specialist names'

export type Kind = 'function' | 'namespace' | 'object' | 'options' | 'error' | 'type'

export interface Entry extends Export {
  readonly declared: Declared
  readonly members: readonly Member[]
  readonly kind: Kind
}

export interface Area {
  readonly title: string
  /** The name of its page in docs/reference/api. */
  readonly file: string
  readonly specifier: string
  readonly intro: string
  readonly entries: readonly Entry[]
  /** Names that its entry file exports too, but that an earlier area describes. */
  readonly borrowed: readonly Export[]
}

/** @param sources the entry files, by the name that users import */
export function readAreas(sources: ReadonlyMap<string, Source> = readEntryFiles()): Area[] {
  const sections = [...sources].flatMap(([specifier, source]) =>
    sectionsOf(source).map((one) => ({ ...one, specifier })),
  )
  const areas: Area[] = []
  for (const { title, intro, exports, specifier } of sections.filter((one) => one.title !== SPECIALIST)) {
    const borrowed = exports.filter(({ declarations }) => locate(areas, declarations[0]))
    const entries = exports.filter((one) => !borrowed.includes(one)).map(toEntry)
    const file = `${title.toLowerCase().replaceAll(' ', '-')}.md`
    areas.push({ title, file, specifier, intro, entries, borrowed })
  }
  for (const { title, exports } of sections) if (title === SPECIALIST) requireAreas(exports, areas)
  return areas
}

function readEntryFiles(): Map<string, Source> {
  return new Map(Object.entries(ENTRY_FILES).map(([specifier, path]) => [specifier, readSource(path)]))
}

function requireAreas(exports: readonly Export[], areas: readonly Area[]): void {
  const lost = exports.find(({ declarations }) => !locate(areas, declarations[0]))
  if (lost) throw new Error(`${lost.name} is among the specialist names, so export it from a sub-path too`)
}

/** Where a declaration is described, if it is public. */
export function locate(
  areas: readonly Area[],
  declared: Declared | undefined,
): { readonly area: Area; readonly entry: Entry } | undefined {
  for (const area of areas) {
    const entry = area.entries.find((one) => one.declared.node === declared?.node)
    if (entry) return { area, entry }
  }
  return undefined
}

export function isMethod({ node }: Declared): boolean {
  return callableOf(node) !== undefined && !('kind' in node && node.kind === 'get')
}

function toEntry(exported: Export): Entry {
  const [declared] = exported.declarations
  if (!declared) throw new Error(`cannot find the declaration of ${exported.name}`)
  requireDocstring(declared)
  const members = membersOf(declared)
  return { ...exported, declared, members, kind: kindOf(declared, members) }
}

function kindOf(declared: Declared, members: readonly Member[]): Kind {
  const { node, name } = declared
  if (callableOf(node)) return 'function'
  if (node.type === 'VariableDeclarator') return 'namespace'
  if (
    node.type === 'ClassDeclaration' &&
    node.superClass?.type === 'Identifier' &&
    node.superClass.name.endsWith('Error')
  )
    return 'error'
  if (/(Options|Limits)$/.test(name) || docstringOf(declared)?.tags.has('options')) return 'options'
  return members.some(isMethod) ? 'object' : 'type'
}
