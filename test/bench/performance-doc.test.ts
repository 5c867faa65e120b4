import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { MEASURES } from '../../bench/measures.ts'
import { LINKS } from '../../bench/network/plan.ts'

const text = readFileSync(new URL('../../docs/performance.md', import.meta.url), 'utf8')

test('docs/performance.md shows a run of every row that the bench has, in its order', () => {
  const table = /```\n(Node [\s\S]*?)```/.exec(text)?.[1] ?? ''
  const lines = table.split('\n')
  const names = MEASURES.flatMap(({ rows }) => rows.map(({ name }) => name))
  const places = names.map((name) => lines.findIndex((line) => line.startsWith(`${name} `)))
  expect(places.every((place) => place > 0)).toBe(true)
  expect(places).toEqual(places.toSorted((a, b) => a - b))
})

test.each(LINKS)('docs/performance.md shows every row between two hosts for $title', ({ title, rows }) => {
  const lines = text.slice(text.indexOf(`\n${title} `) + 1).split('\n')
  expect(rows.filter(({ name }, i) => !lines[i + 1]?.startsWith(`${name} `))).toEqual([])
})

test('docs/performance.md names every target as the table does', () => {
  const targets = MEASURES.flatMap(({ rows }) => rows.flatMap((row) => row.targets ?? []))
  const words = targets.map(({ of, atLeast, atMost }) => {
    const bound = atLeast === undefined ? `<= ${atMost?.toLocaleString('en')}` : `>= ${atLeast.toLocaleString('en')}`
    return of === 'value' ? bound : `${of} ${bound}`
  })
  expect(words.filter((word) => !text.includes(word))).toEqual([])
})
