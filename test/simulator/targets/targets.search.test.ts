import { describe, expect, test } from 'vitest'
import { encode } from '../../../rpc/codec/codec.ts'
import { encodeMessage } from '../../../discovery/core/state/messages.ts'
import { profiles } from '../../../discovery/records/profile.ts'
import { bytesOf } from '../wire.ts'
import { Bench } from './bench.ts'
import { targets } from './measures.ts'
import { isWhole, longId, quantile, startMesh, timeUntil } from './mesh.ts'
import { measureTargets, tableOf } from './results.ts'

describe('targets in a small mesh', () => {
  test.each(targets.filter(({ sizes }) => sizes.includes(10)))('$id is met with 10 roots', ({ measure }) => {
    const measured = measure(new Bench(10))
    expect(measured).toMatchObject({ met: true })
  })

  test('of 100 roots, only the one that loses most packets is removed', () => {
    expect(targets.find(({ id }) => id === 'loss')?.measure(new Bench(100)).met).toBe(true)
  })

  test('are measured deterministically', () => {
    const measure = () => measureTargets(['crash', 'idle'], [12], () => {})
    expect(measure()).toEqual(measure())
  })
})

test('roots converge even when their seeds are too busy to answer within a dial timeout', () => {
  const simulation = startMesh({ roots: 300, seed: 1, profile: { ...profiles.lan, dialTimeout: 60 } })
  expect(timeUntil(simulation, () => isWhole(simulation, 300), 60_000)).toBeLessThan(8_000)
})

describe('the report', () => {
  const results = [
    { id: 'crash', roots: 10, text: '0.20 s / 0.40 s', met: true },
    { id: 'crash', roots: 1_000, text: '0.30 s / 3.00 s', met: false },
  ]

  test('a row has a cell for each size, and says when a target is not met', () => {
    const row = tableOf(results)
      .split('\n')
      .find((line) => line.startsWith('| a crash'))
    expect(row).toContain('| 0.20 s / 0.40 s | not measured | 0.30 s / 3.00 s **not met** |')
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
