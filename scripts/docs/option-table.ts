import { requireDocstring, sentencesOf, withoutExamples } from './docstring.ts'
import { code } from './markdown.ts'
import type { Member } from './members.ts'
import { fieldType, signatureOf } from './signature.ts'
import { resolve } from './source.ts'

/** A sentence "Default 5." or "Default: none.", or a clause "; default 5." */
const DEFAULT = /(?:^Default|; default):? (.+)\.$/
/** The page states this range and this unit once. */
const ANY_DURATION = /, [01] to 2\^31-1(?:,(?= that| in))?|,? in milliseconds(?! since)/g

export const OPTION_COLUMNS = ['Option', 'Default', 'Meaning']

export function optionRow(field: Member, publicNames: ReadonlySet<string>): string[] {
  const sentences = sentencesOf(requireDocstring(field).text)
  const stated = sentences.map((sentence) => DEFAULT.exec(sentence)?.[1]).find(Boolean)
  const fallback = 'optional' in field.node && field.node.optional ? stated : 'required'
  const meaning = sentences[0]!.replace(DEFAULT, '.').replace(ANY_DURATION, '')
  if (fallback === undefined || meaning === '.')
    throw new Error(`${field.source.path}: the docstring of ${field.name} must read "Meaning. Default: value."`)
  const type = optionType(field, publicNames)
  const name = type === evidentType(field.name, fallback) ? field.name : `${field.name}: ${type}`
  return [code(name), fallback, withoutExamples(meaning)]
}

/** The type that an option's name or default already shows. */
function evidentType(name: string, fallback: string): string | undefined {
  if (name.endsWith('Ms') || /^\d/.test(fallback)) return 'number'
  return /^`?(?:true|false)`?$/.test(fallback) ? 'boolean' : undefined
}

/** A type that users cannot import is spelled out. */
function optionType(field: Member, publicNames: ReadonlySet<string>): string {
  const type = fieldType(field)
    .replace(/ \| undefined$/, '')
    .replace(/NonNullable<(.+)>/, '$1')
  const [alias] = publicNames.has(type) ? [] : resolve(field.source, type)
  return (alias && fieldType(alias)) || type || signatureOf(field)
}
