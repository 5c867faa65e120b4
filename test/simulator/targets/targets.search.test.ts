import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { encode } from '../../../rpc/codec/codec.ts'
import { encodeMessage } from '../../../discovery/core/state/messages.ts'
import { profiles } from '../../../discovery/records/profile.ts'
import { bytesOf } from '../wire.ts'
import { Bench } from './bench.ts'
import { targets } from './measures.ts'
import { formLargeMesh } from './large-mesh.ts'
import { isWhole, longId, quantile, startMesh, timeUntil } from './mesh.ts'
import { drawPlot } from './plot.ts'
import { measureTargets, summaryOf, tableOf } from './results.ts'
import { plotsOf, readMeasured, withNewer } from './write-docs.ts'

const page = readFileSync(new URL('../../../docs/internals/discovery.md', import.meta.url), 'utf8')

describe('docs/internals/discovery.md and the README', () => {
  test('show the latest measurements, each row for at least its default sizes', () => {
    const measured = readMeasured()
    expect(page).toContain(summaryOf(measured))
    expect(readFileSync(new URL('../README.md', import.meta.url), 'utf8')).toContain(tableOf(measured))
    const missing = targets.flatMap(({ id, sizes }) =>
      sizes.filter((size) => !measured.some((result) => result.id === id && result.roots === size)),
    )
    expect(missing).toEqual([])
  })
})

describe('targets in a small mesh', () => {
  test.each(targets.filter(({ sizes }) => sizes.includes(10)))('$id is met with 10 roots', async ({ measure }) => {
    const measured = await measure(new Bench(10))
    expect(measured).toMatchObject({ met: true })
  })

  test('of 100 roots, only the one that loses most packets is removed', async () => {
    expect((await targets.find(({ id }) => id === 'loss')?.measure(new Bench(100)))?.met).toBe(true)
  })

  test('are measured deterministically', async () => {
    const measure = async () => await measureTargets(['crash', 'idle'], [12], () => {})
    expect(await measure()).toEqual(await measure())
  })
})

test.each([
  [60, 500, 'more than one neighbour tells at a time'],
  [300, 20, 'many pages'],
])('a root that joins %i with %i actors each, %s, knows all within 10 s', (roots, children) => {
  const { simulation, below } = formLargeMesh({ roots, children, seed: 3 })
  simulation.startRoot(longId(roots))
  expect(timeUntil(simulation, () => isWhole(simulation, roots + 1, below()), 60_000)).toBeLessThan(10_000)
})

test('roots converge even when their seeds are too busy to answer within a dial timeout', () => {
  const simulation = startMesh({ roots: 300, seed: 1, profile: { ...profiles.lan, dialTimeout: 60 } })
  expect(timeUntil(simulation, () => isWhole(simulation, 300), 60_000)).toBeLessThan(6_000)
})

describe('the report', () => {
  const results = [
    { id: 'crash', roots: 10, text: '0.20 s / 0.40 s', p50: 200, p99: 400, met: true },
    { id: 'crash', roots: 1_000, text: '0.30 s / 3.00 s', p50: 300, p99: 3_000, met: false },
  ]

  test('a row names each size, and says when a target is not met', () => {
    const row = tableOf(results)
      .split('\n')
      .find((line) => line.startsWith('| a crash'))
    expect(row).toContain('10: 0.20 s / 0.40 s<br>1,000: 0.30 s / 3.00 s **not met**')
    expect(tableOf(results)).toContain('not measured')
    expect(summaryOf(results)).toContain('| 0.20 s / 0.40 s | not measured | 0.30 s / 3.00 s **not met** |')
  })

  test('keeps the rows that were not measured again', () => {
    const newer = { id: 'crash', roots: 10, text: '0.1 s', p50: 100, p99: 100, met: true }
    const other = { ...newer, roots: 100 }
    expect(withNewer(results, [other, newer])).toEqual([newer, other, results[1]])
  })

  test('a plot has a line for each series, and a mark for each point', () => {
    const svg = plotsOf(results).get('detection') ?? ''
    expect(svg.match(/<circle /g)).toHaveLength(4)
    expect(svg).toContain('crash, p99')
    expect(svg).toContain('prefers-color-scheme:dark')
  })

  test('a plot escapes its labels for XML', () => {
    const svg = drawPlot({
      title: 'a < b & "c"',
      xLabel: 'x',
      yLabel: 'y',
      series: [{ name: '>', points: [{ x: 1, y: 0 }] }],
    })
    expect(svg).toContain('a &lt; b &amp; &quot;c&quot;')
    expect(svg).not.toContain('NaN')
  })

  test('byte counts include the real encoding and the message overhead', () => {
    const token = { term: 1, inc: 1_700_000_000_000, peerId: longId(7) }
    const message = { type: 'beat', token, beat: 3 } as const
    expect(bytesOf(message)).toBe(encode(encodeMessage(message)).length + 34)
    expect(longId(7)).toHaveLength(52)
  })

  test('a quantile is a value that was measured', () => {
    expect(quantile([3, 1, 2], 0.5)).toBe(2)
    expect(quantile([3, 1, 2], 1)).toBe(3)
    expect(quantile([5], 0.99)).toBe(5)
  })
})
