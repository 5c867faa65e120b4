// The sections of docs/reference/api.md, from the entry files' exports and their docstrings.
import { docstringOf, requireDocstring, sentencesOf, withoutExamples } from './docstring.ts'
import { type Export, type Section, sectionsOf } from './exports.ts'
import { code, replaceGenerated, table } from './markdown.ts'
import { type Member, membersOf } from './members.ts'
import { OPTION_COLUMNS, optionRow } from './option-table.ts'
import { callableOf, fieldType, signatureOf } from './signature.ts'
import { type Declared, readSource, type Source } from './source.ts'

const ENTRIES = ['index.ts', 'testing/index.ts', 'web/index.ts']

/** A type with more fields, or a longer union, is only named. */
const MAX_FIELDS = 6
const MAX_DEFINITION_LENGTH = 80
/** Types that users only pass on, and the parts of a diagnostic dump. */
const UNREAD = /^(ExposedModule|Named)$|Snapshot$/

type Kind = 'function' | 'object' | 'handle' | 'options' | 'type'

interface Entry extends Export {
  readonly declared: Declared
  readonly members: readonly Member[]
  readonly kind: Kind
}

export function apiPage(page: string, entries: readonly Source[] = ENTRIES.map(readSource)): string {
  const sections = entries.flatMap(sectionsOf)
  const exported = sections.flatMap(({ exports }) => exports)
  const described = new Map<string, string>()
  return replaceGenerated(page, [
    ...sections.flatMap((section) => showSection(section, exported, described)),
    '## Deprecated names',
    deprecatedTable(exported),
  ])
}

function showSection(
  { title, intro, exports }: Section,
  all: readonly Export[],
  described: Map<string, string>,
): string[] {
  const current = exports.filter(({ declarations }) => !declarations.some(isDeprecated))
  if (current.length === 0) return []
  const entries = current.filter((one) => findExport(all, one.declarations[0]) === one).map(toEntry)
  const repeated = current.filter(({ name }) => !entries.some((entry) => entry.name === name))
  const of = (...kinds: Kind[]): Entry[] => entries.filter(({ kind }) => kinds.includes(kind))
  const options = of('options').flatMap((entry) => optionRows(entry, all))
  return [
    `## ${title}`,
    intro,
    of('function', 'object').flatMap(showFunctions).join('\n'),
    ...of('handle').flatMap((entry) => showHandle(entry, described)),
    options.length === 0 ? '' : table(OPTION_COLUMNS, options),
    sentence('Types: ', of('type').map(showType)),
    sentence(
      'As above: ',
      repeated.map(({ name }) => code(name)),
    ),
  ]
}

function findExport(all: readonly Export[], declared: Declared | undefined): Export | undefined {
  return all.find(({ declarations }) => declarations[0]?.node === declared?.node)
}

function toEntry(exported: Export): Entry {
  const [declared] = exported.declarations
  if (!declared) throw new Error(`cannot find the declaration of ${exported.name}`)
  requireDocstring(declared)
  const members = membersOf(declared).filter((member) => !isDeprecated(member))
  return { ...exported, declared, members, kind: kindOf(declared, members) }
}

function kindOf(declared: Declared, members: readonly Member[]): Kind {
  if (callableOf(declared.node)) return 'function'
  if (declared.node.type === 'VariableDeclarator') return 'object'
  if (/(Options|Limits)$/.test(declared.name) || docstringOf(declared)?.tags.has('options')) return 'options'
  return members.some(isMethod) ? 'handle' : 'type'
}

function showFunctions({ name, kind, declarations, members }: Entry): string[] {
  return kind === 'function'
    ? [item(declarations.map((one) => ({ ...one, name })))]
    : members.map((one) => item([{ ...one, name: `${name}.${one.name}` }]))
}

/** `described` maps each method's item to the first handle that has it. Later handles refer to that one. */
function showHandle({ name, declared, members }: Entry, described: Map<string, string>): string[] {
  const overloads = [...Map.groupBy(members, (member) => member.name).values()]
  const methods = overloads.filter(([first]) => isMethod(first!) && docstringOf(first!))
  const plain = overloads.filter((one) => !methods.includes(one)).map(([first]) => code(signatureOf(first!)))
  for (const text of methods.map(item)) if (!described.has(text)) described.set(text, name)
  const items = [...Map.groupBy(methods, (one) => described.get(item(one))!)].flatMap(([first, shared]) =>
    first === name ? shared.map(item) : `- ${shared.map(([one]) => code(one!.name)).join(', ')} as in ${code(first)}.`,
  )
  return [`**${code(name)}**: ${summaryOf(declared)}${sentence(' Has ', plain)}`, items.join('\n')]
}

function isMethod({ node }: Declared): boolean {
  return callableOf(node) !== undefined && !('kind' in node && node.kind === 'get')
}

/** A list item for one function or member. Overloads hide the signature of their implementation. */
function item(declarations: readonly Declared[]): string {
  const hasImplementation = declarations.length > 1 && declarations[0]!.node.type !== 'TSMethodSignature'
  const signatures = new Set(
    declarations.slice(0, hasImplementation ? -1 : undefined).map((one) => code(signatureOf(one))),
  )
  return `- ${[...signatures].join(', ')} ${summaryOf(declarations[0]!)}`
}

/** A row that names the type, and one for each field. Fields that come from another public type are described there. */
function optionRows({ name, declared, members }: Entry, all: readonly Export[]): string[][] {
  if (members.length === 0) throw new Error(`${declared.source.path}: cannot find the fields of ${name}`)
  const byBase = Map.groupBy(members, ({ through }) => through.map((base) => findExport(all, base)).find(Boolean))
  const own = byBase.get(undefined) ?? []
  const bases = [...byBase].flatMap(([base, fields]) => (base ? [showInherited(toEntry(base), fields, members)] : []))
  const publicNames = new Set(all.map((one) => one.name))
  const title =
    bases.length === 0 ? [`**${code(name)}**`] : [`**${code(name)}**`, '', sentence('Includes ', bases, ', and ')]
  return [title, ...own.map((field) => optionRow(field, publicNames))]
}

function showInherited(base: Entry, inherited: readonly Member[], all: readonly Member[]): string {
  const omitted = base.members.filter(({ name }) => !all.some((member) => member.name === name))
  const names = (fields: readonly Member[]): string => fields.map(({ name }) => code(name)).join(', ')
  if (omitted.length > inherited.length) return `${names(inherited)} of ${code(base.name)}`
  return `${code(base.name)}${omitted.length === 0 ? '' : ` except ${names(omitted)}`}`
}

function showType({ name, declared, members }: Entry): string {
  const definition = fieldType(declared)
  if (
    definition === '' &&
    !UNREAD.test(name) &&
    declared.node.type !== 'ClassDeclaration' &&
    members.length > 0 &&
    members.length <= MAX_FIELDS
  )
    return code(`${name} { ${members.map((member) => member.name).join(', ')} }`)
  const isShortUnion = definition.includes(' | ') && definition.length <= MAX_DEFINITION_LENGTH
  return code(isShortUnion ? `${name} = ${definition}` : name)
}

function deprecatedTable(all: readonly Export[]): string {
  const rows = all.flatMap(({ name, declarations: [declared] }) => {
    if (!declared) return []
    if (isDeprecated(declared)) return [[code(name), replacementOf(declared)]]
    const own = membersOf(declared).filter(({ through }) => !through.some((base) => findExport(all, base)))
    return own.filter(isDeprecated).map((member) => [code(`${name}.${member.name}`), replacementOf(member)])
  })
  return table(['Old', 'New'], [...new Map(rows.map((row) => [row[0], row])).values()])
}

function isDeprecated(declared: Declared): boolean {
  return docstringOf(declared)?.tags.has('deprecated') === true
}

function replacementOf(declared: Declared): string {
  return docstringOf(declared)!
    .tags.get('deprecated')!
    .replace(/^Use (`[^`]+`)\.$/, '$1')
}

function summaryOf(declared: Declared): string {
  // What follows a colon or semicolon is detail.
  return withoutExamples(
    sentencesOf(requireDocstring(declared).text)[0]!.replace(/^((?:[^`:;]|`[^`]*`)+)[:;] .*/, '$1.'),
  )
}

function sentence(start: string, items: readonly string[], separator = ', '): string {
  return items.length === 0 ? '' : `${start}${items.join(separator)}.`
}
