import { expect, test } from 'vitest'
import { MEASURES } from '../../bench/measures.ts'
import { readProjectFile } from '../docs/sources.ts'

test('bench/README.md names every group that --only takes', () => {
  const page = readProjectFile('bench/README.md')
  expect(MEASURES.map(({ id }) => id.split('-')[0]).filter((group) => !page.includes(`\`${group}\``))).toEqual([])
})

test('the missed targets in docs/reference/performance.md are targets of the benchmark', () => {
  const targets = MEASURES.flatMap(({ rows }) => rows.flatMap((row) => row.targets ?? []))
  const bounds = targets.map(({ atLeast, atMost }) =>
    atLeast === undefined ? `at most ${atMost?.toLocaleString('en')}` : `at least ${atLeast.toLocaleString('en')}`,
  )
  const missed =
    readProjectFile('docs/reference/performance.md').match(/(?<=\|)at (?:least|most) [\d,.]+(?=\|$)/gm) ?? []
  expect(missed).not.toEqual([])
  expect(missed.filter((bound) => !bounds.includes(bound))).toEqual([])
})
