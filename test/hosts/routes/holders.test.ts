import { expect, test } from 'vitest'
import { fixedSeeds } from '../../support/seeds.ts'
import { drawScenario, type Mode } from './support/holders/draw.ts'
import { brokenLaws, CLAIM, SINGLETON } from './support/holders/laws.ts'

const periods = [
  { title: 'stop', from: 0, isDivided: false },
  { title: 'partition', from: 100, isDivided: true },
]
const run = (holder: string, token: string, from: number, until: number, name = SINGLETON) => ({
  name,
  holder,
  token,
  from,
  until,
})
const warning = { program: 'a', text: `WARN '${SINGLETON}' may run twice: set replicas`, at: 150 }
const judge = (mode: Mode, tenures: ReturnType<typeof run>[], log = [warning]) =>
  brokenLaws({ mode, periods, tenures, log })
const broken = (pattern: RegExp) => [expect.stringMatching(pattern)]

test('by default, an overlap needs a divided mesh, and a warning of one of its holders in the same step', () => {
  const overlap = [run('a#1', '2', 10, 190), run('b#1', '1', 120, 130)]
  expect(judge('default', overlap)).toEqual([])
  const changes = [
    { program: 'c' },
    { at: 50 },
    { text: warning.text.replace(SINGLETON, CLAIM) },
    { text: warning.text.replace('replicas', 'electors') },
    { text: warning.text.replace('WARN', 'INFO') },
  ]
  for (const change of changes)
    expect(judge('default', overlap, [{ ...warning, ...change }])).toEqual(broken(/^partition: .* neither warned/))
  const restart = [run('a#1', '1', 10, 30), run('a#2', '2', 20, 40)]
  expect(judge('default', restart, [{ ...warning, at: 20 }])).toEqual(broken(/^stop: .* undivided/))
})

test('no warning excuses an overlap of the singleton with replicas, or of any name with electors', () => {
  const overlap = (name: string) => [run('a#1', '1', 10, 190, name), run('b#1', '2', 120, 130, name)]
  const log = [warning, { ...warning, text: warning.text.replace(SINGLETON, CLAIM) }]
  expect(judge('replicas', overlap(SINGLETON), log)).toEqual(broken(/despite replicas/))
  expect(judge('replicas', overlap(CLAIM), log)).toEqual([])
  expect(judge('electors', overlap(CLAIM), log)).toEqual(broken(/despite electors/))
})

test('with replicas, a token rises unless its program resumes', () => {
  const first = run('a#1', '2', 10, 20)
  expect(judge('replicas', [first, run('a#2', '2', 30, 40), run('b#1', '3', 50, 60)])).toEqual([])
  for (const next of [run('b#1', '2', 30, 40), run('a#2', '1', 30, 40)])
    expect(judge('replicas', [first, next])).toEqual(broken(/token/))
})

test('thirty seeds draw every mode with and without a hub, both ways to start, and every kind of step', () => {
  const scenarios = fixedSeeds(30).map(drawScenario)
  expect(new Set(scenarios.map(({ mode, sites }) => `${mode} ${sites[1]!.hasPort}`)).size).toBe(6)
  expect(new Set(scenarios.flatMap(({ sites }) => sites.map(({ isEmbedded }) => isEmbedded))).size).toBe(2)
  expect(new Set(scenarios.flatMap(({ steps }) => steps.map(({ type }) => type))).size).toBe(8)
})
