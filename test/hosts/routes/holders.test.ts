import { expect, test } from 'vitest'
import { fixedSeeds } from '../../support/seeds.ts'
import { drawScenario } from './support/holders/draw.ts'
import { brokenLaws, CLAIM, longestPause, SINGLETON } from './support/holders/laws.ts'

const periods = [
  { title: 'stop', from: 0 },
  { title: 'partition', from: 100 },
]
const run = (holder: string, token: string, from: number, until: number, name = SINGLETON) => ({
  name,
  holder,
  token,
  from,
  until,
})
const broken = (pattern: RegExp) => [expect.stringMatching(pattern)]

test('two runs of one name must not overlap, also in one program', () => {
  const first = run('a#1', '1', 10, 190)
  expect(brokenLaws(periods, [first, run('b#1', '2', 120, 130, CLAIM)])).toEqual([])
  expect(brokenLaws(periods, [first, run('b#1', '2', 120, 130)])).toEqual(broken(/^partition: b .* beside a/))
  expect(brokenLaws(periods, [first, run('a#2', '2', 20, 40)])).toEqual(broken(/^stop: a .* beside a/))
})

test('a token rises unless its program resumes', () => {
  const first = run('a#1', '2', 10, 20)
  expect(brokenLaws(periods, [first, run('a#2', '2', 30, 40), run('b#1', '3', 50, 60)])).toEqual([])
  for (const next of [run('b#1', '2', 30, 40), run('a#2', '1', 30, 40)])
    expect(brokenLaws(periods, [first, next])).toEqual(broken(/token/))
})

test('a pause lies before, between or after the runs', () => {
  const runs = [run('a#1', '1', 10, 20), run('b#1', '2', 50, 60)]
  expect(longestPause(runs, -40, 60)).toBe(50)
  expect(longestPause(runs, 15, 60)).toBe(30)
  expect(longestPause(runs, 15, 100)).toBe(40)
  expect(longestPause(runs, 15, 25)).toBe(5)
})

test('fifteen seeds draw every mode in every layout, both ways to start, and every kind of step', () => {
  const scenarios = fixedSeeds(15).map(drawScenario)
  expect(new Set(scenarios.map(({ mode, layout }) => `${mode} ${layout}`)).size).toBe(9)
  expect(new Set(scenarios.flatMap(({ sites }) => sites.map(({ isEmbedded }) => isEmbedded))).size).toBe(2)
  expect(new Set(scenarios.flatMap(({ steps }) => steps.map(({ type }) => type))).size).toBe(12)
})
