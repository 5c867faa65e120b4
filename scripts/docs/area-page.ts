// A page of docs/reference/api, from the exports of one area and their docstrings.
import { type Area, type Entry, isMethod, type Kind, locate } from './api-areas.ts'
import { type Docstring, docstringOf, requireDocstring } from './docstring.ts'
import { helperTypesOf, type Mention } from './helper-types.ts'
import { code, generatedPage } from './markdown.ts'
import type { Member } from './members.ts'
import { fieldType, MAX_SIGNATURE_LENGTH, signatureOf, signaturesOf } from './signature.ts'
import { type Declared, resolve, textOf } from './source.ts'

/** The sections of a page, in their order. */
const SECTIONS: readonly (readonly [title: string, ...kinds: Kind[]])[] = [
  ['Functions', 'function', 'namespace'],
  ['Objects', 'object'],
  ['Options', 'options'],
  ['Error classes', 'error'],
  ['Types', 'type'],
]

/** A sentence "Default 5." or "Default: none.", or a clause "; default 5." */
const DEFAULT = /(?:\. Default|; default)\b/

export function areaPage(area: Area, areas: readonly Area[]): string {
  return generatedPage(area.title, [
    area.intro,
    `Import these names from ${code(area.specifier)}. [The API's first page](api.md) has the core and the other areas.`,
    ...SECTIONS.flatMap(([title, ...kinds]) => {
      const entries = area.entries.filter(({ kind }) => kinds.includes(kind))
      return entries.length === 0 ? [] : [`## ${title}`, ...entries.flatMap((entry) => showEntry(entry, areas))]
    }),
    ...showHelperTypes(area, areas),
    ...showBorrowed(area, areas),
  ])
}

function showEntry(entry: Entry, areas: readonly Area[]): string[] {
  const { name, kind, declared, declarations, members } = entry
  if (kind === 'function') return showFunction('###', name, declarations)
  if (kind === 'namespace') return members.flatMap((one) => showFunction('###', `${name}.${one.name}`, [one]))
  const head = [`### ${code(name)}`, ...showDocstring(requireDocstring(declared))]
  if (isShownAsCode(entry)) return [...head, codeBlock(definitionOf(declared))]
  if (kind === 'options') checkOptions(entry)
  return [...head, ...showMembers(entry, areas)]
}

/** If each overload has a docstring, it follows that overload's signature. Otherwise all signatures come first. */
function showFunction(level: string, title: string, declarations: readonly Declared[]): string[] {
  const signatures = signaturesOf(declarations.map((one) => ({ ...one, name: title }))).map(code)
  const texts = declarations.flatMap((one) => docstringOf(one) ?? []).map(showDocstring)
  const blocks =
    texts.length === signatures.length
      ? signatures.flatMap((signature, at) => [signature, ...texts[at]!])
      : [...signatures, ...texts.flat()]
  return [`${level} ${code(title)}`, ...blocks]
}

function showDocstring({ blocks, tags }: Docstring): string[] {
  const texts = (tag: string): readonly string[] => tags.get(tag) ?? []
  const facts = [
    ...texts('param').map((text) => text.replace(/^(\S+) /, '`$1`: ')),
    ...texts('returns').map((text) => `Returns ${text}`),
    ...texts('throws').map((text) => `Throws ${text.replace(/^[A-Z]\w+/, code)}`),
  ]
  return [...blocks, facts.map((fact) => `- ${fact.replace(/\.?$/, '.')}`).join('\n'), ...texts('example')]
}

function isShownAsCode({ kind, declared }: Entry): boolean {
  return kind === 'type' && declared.node.type === 'TSTypeAliasDeclaration'
}

function definitionOf(declared: Declared): string {
  const text = textOf(declared.source, declared.node)
  if (declared.node.type === 'VariableDeclarator') return `const ${text}`
  // A type that is derived from a list is spelled out.
  return text.endsWith(')[number]') ? `type ${declared.name} = ${fieldType(declared)}` : text
}

function codeBlock(definition: string): string {
  return `\`\`\`ts\n${definition.replaceAll(/\breadonly (?=\w+\??:)/g, '')}\n\`\`\``
}

/** Members that come from another public type are described there. */
function showMembers({ name, members }: Entry, areas: readonly Area[]): string[] {
  const byBase = Map.groupBy(members, ({ through }) => through.map((base) => locate(areas, base)?.entry).find(Boolean))
  const own = byBase.get(undefined) ?? []
  const bases = [...byBase].flatMap(([base, inherited]) => (base ? [showInherited(base, inherited, areas)] : []))
  const fields = own.filter(
    (one) => !isMethod(one) || !own.some((other) => other.name === one.name && docstringOf(other)),
  )
  const methods = Map.groupBy(
    own.filter((one) => !fields.includes(one)),
    (one) => one.name,
  )
  return [
    bases.length === 0 ? '' : `It includes ${bases.join(', and ')}.`,
    fields.map((field) => showField(field, areas)).join('\n'),
    ...[...methods].flatMap(([method, overloads]) => showFunction('####', `${name}.${method}`, overloads)),
  ]
}

function showInherited(base: Entry, inherited: readonly Member[], areas: readonly Area[]): string {
  const omitted = base.members.filter(({ name }) => !inherited.some((member) => member.name === name))
  const names = (fields: readonly Member[]): string => fields.map(({ name }) => code(name)).join(', ')
  const link = linkTo(base.declared, areas)
  if (omitted.length > inherited.length) return `${names(inherited)} of ${link}`
  return omitted.length === 0 ? link : `${link} except ${names(omitted)}`
}

/** A list item. Further paragraphs are indented below it, and so is a type that is too long for one line. */
function showField(field: Member, areas: readonly Area[]): string {
  const docstring = docstringOf(field)
  const text = docstring ? showDocstring(docstring).filter((block) => block !== '') : []
  const signature = fieldSignature(field, areas)
  const isLong = signature.length > MAX_SIGNATURE_LENGTH
  const line = `${code(isLong ? signature.split(':')[0]! : signature)} ${text.join('\n\n')}`.trimEnd()
  const item = isLong ? `${line}\n\n${codeBlock(textOf(field.source, field.node).replaceAll('\n  ', '\n'))}` : line
  return `- ${item.replaceAll(/\n(?=.)/g, '\n  ')}`
}

/** A short type that users cannot import is spelled out. */
function fieldSignature(field: Member, areas: readonly Area[]): string {
  const signature = signatureOf(field).replace(/^(\w+\?: .*) \| undefined$/, '$1')
  const [, head, type = ''] = /^(\w+\??): (\w+)$/.exec(signature) ?? []
  const [alias] = resolve(field.source, type)
  const definition = alias && !locate(areas, alias) ? fieldType(alias) : ''
  return definition === '' ? signature : `${head}: ${definition}`
}

function checkOptions({ name, declared, members }: Entry): void {
  if (members.length === 0) throw new Error(`${declared.source.path}: cannot find the fields of ${name}`)
  for (const field of members) {
    const { text } = requireDocstring(field)
    if ('optional' in field.node && field.node.optional && !DEFAULT.test(text))
      throw new Error(`${field.source.path}: the docstring of ${field.name} must read "Meaning. Default: value."`)
  }
}

function showHelperTypes({ entries }: Area, areas: readonly Area[]): string[] {
  const helpers = helperTypesOf(
    entries.flatMap((entry) => mentionsOf(entry, areas)),
    areas,
  )
  if (helpers.length === 0) return []
  return [
    '## Helper types',
    'The signatures above name these types, which you cannot import.',
    ...helpers.flatMap((one) => [`### ${code(one.name)}`, docstringOf(one)?.text ?? '', codeBlock(definitionOf(one))]),
  ]
}

/** The code that the page shows for an entry. */
function mentionsOf(entry: Entry, areas: readonly Area[]): Mention[] {
  const { kind, declared, declarations, members } = entry
  if (kind === 'function') return [{ source: declared.source, text: signaturesOf(declarations).join(' ') }]
  if (isShownAsCode(entry)) return [{ source: declared.source, text: definitionOf(declared) }]
  return members.map((one) => ({
    source: one.source,
    text: isMethod(one) ? signaturesOf([one]).join(' ') : fieldSignature(one, areas),
  }))
}

function showBorrowed({ specifier, borrowed }: Area, areas: readonly Area[]): string[] {
  if (borrowed.length === 0) return []
  const links = borrowed.map(({ declarations }) => linkTo(declarations[0]!, areas))
  return ['## Shared names', `${code(specifier)} also exports ${links.join(', ')}.`]
}

function linkTo(declared: Declared, areas: readonly Area[]): string {
  const { area, entry } = locate(areas, declared)!
  return `[${code(entry.name)}](api/${area.file}#${entry.name.toLowerCase()})`
}
