import { expect, test } from 'vitest'
import { readProjectFile, readSources } from './sources.ts'

const ENTRIES = ['index.ts', 'testing/index.ts', 'web/index.ts']
const page = readProjectFile('docs/api.md')
const sources = readSources()

function exportsOf(entry: string): string[] {
  const lists = readProjectFile(entry).matchAll(/^export (?:type )?\{([^}]+)\}/gm)
  return [...lists].flatMap(([, list = '']) => list.match(/\w+(?=\s*(?:,|$))/g) ?? [])
}

/** The names with which no code span of the text begins. */
function missingIn(text: string, names: readonly string[]): string[] {
  return names.filter((name) => !new RegExp(`\`(\\{ )?${name}\\b`).test(text))
}

test.each(ENTRIES)('docs/api.md covers every export of %s', (entry) => {
  expect(exportsOf(entry).length).toBeGreaterThan(10)
  expect(missingIn(page, exportsOf(entry))).toEqual([])
})

const optionTypes = ENTRIES.flatMap(exportsOf).filter((name) => /(Options|Limits)$/.test(name))

test.each(optionTypes)('docs/api.md lists the fields of %s', (name) => {
  const [declaration = ''] = new RegExp(`^export interface ${name}\\b[^]*?^}`, 'm').exec(sources) ?? []
  const fields = declaration.match(/(?<=^ {2}readonly )\w+/gm) ?? []
  const paragraphs = page.split('\n\n').filter((paragraph) => paragraph.includes(`\`${name}\``))
  expect(fields.length).toBeGreaterThan(0)
  expect(missingIn(paragraphs.join('\n'), fields)).toEqual([])
})
