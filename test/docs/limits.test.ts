import { expect, test } from 'vitest'
import * as constants from './limit-constants.ts'
import { readProjectFile, readSources } from './sources.ts'

const DAY_MS = 86_400_000
const UNITS: Record<string, number> = { '': 1, ms: 1, day: DAY_MS, days: DAY_MS, KiB: 1024, MiB: 1024 * 1024 }
const limits: Record<string, unknown> = { ...constants }

const rows = [...readProjectFile('docs/limits.md').matchAll(/^\| (`[^|]+) \| ([^|]+) \|/gm)].map(
  ([, names = '', values = '']) => ({ names: names.match(/[A-Z_]+/g) ?? [], values: values.split('<br>') }),
)
const listed: string[] = rows.flatMap(({ names }) => names)

function parseValue(text: string): number {
  const [digits = '', unit = ''] = text.split(' ')
  return Number(digits.replaceAll(',', '')) * (UNITS[unit] ?? Number.NaN)
}

test('docs/limits.md lists each limit once', () => {
  expect(listed.toSorted()).toEqual(Object.keys(limits).toSorted())
})

test('docs/limits.md lists every limit that a LimitExceeded names', () => {
  const thrown = readSources().match(/(?<=new LimitExceeded\(\s*')\w+/g) ?? []
  expect(thrown.length).toBeGreaterThan(10)
  expect(thrown.filter((name) => !listed.includes(name))).toEqual([])
})

test.each(rows)('docs/limits.md has the values of $names', ({ names, values }) => {
  expect(values.map(parseValue)).toEqual(names.map((name) => limits[name]))
})
