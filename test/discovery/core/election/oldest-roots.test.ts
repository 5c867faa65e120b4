import { describe, expect, test } from 'vitest'
import { profiles } from '../../../../discovery/records/profile.ts'
import { CoreHarness, endFact, olderRootFact, record, sent } from '../../support/core-harness.ts'
import { arbitersIn, elect, electorAmong, rootAmong, syncWith, untilAsking } from '../../support/election-harness.ts'

const { lease } = profiles.loopback

/** A root of inc 10 among roots of the last release. */
function amongOlder(others: Record<string, number>, resumed = false): CoreHarness {
  const core = new CoreHarness(record('me', { inc: 10 }))
  core.start(true, resumed)
  for (const [peerId, inc] of Object.entries(others)) {
    core.learn([olderRootFact(peerId, { inc })])
    core.give({ type: 'connected', peerId })
  }
  syncWith(core, Object.keys(others)[0]!)
  return core
}

const grants = (core: CoreHarness, from: string, inc: number): boolean | undefined =>
  sent(core.hear(from, { type: 'vote', term: 4, inc, claim: null }), 'voted')[0]?.message.granted

describe('among roots of the last release', () => {
  test('a candidate is one of the five oldest', () => {
    const core = amongOlder({ a: 1, b: 2, c: 3, d: 4, e: 5 })
    expect(untilAsking(core)).toEqual([])
    core.learn([endFact('a')])
    expect(sent(untilAsking(core), 'prevote').map(({ to }) => to)).toEqual(['b', 'c', 'd', 'e'])
  })

  test('an arbiter that is no longer among the oldest gives up', () => {
    const core = amongOlder({ b: 11, c: 12 })
    expect(arbitersIn(elect(core, ['b']))).toEqual(['me'])
    const older = ['v', 'w', 'x', 'y', 'z'].map((peerId) => olderRootFact(peerId))
    expect(arbitersIn(core.learn(older))).toEqual([null])
  })

  test('the arbiter writes the first roll when the last of them has gone, and stays in office', () => {
    const core = amongOlder({ b: 11, c: 12 })
    elect(core, ['b'])
    core.learn([endFact('b', { inc: 11, state: 'left' })])
    expect(core.state.election.roll).toBeUndefined()
    const effects = [...core.learn([endFact('c', { inc: 12, state: 'left' })]), ...core.pass(3 * lease)]
    expect(core.state.election.roll?.seats).toMatchObject([{ id: 'me' }])
    expect(arbitersIn(effects)).toEqual([])
  })

  test('two sides that write a first roll in the same term agree on one when they meet', () => {
    const sides = [1, 2].map((seed) => {
      const core = new CoreHarness(record(`side ${seed}`), {}, {}, seed)
      core.start(true)
      core.learn([olderRootFact('old')])
      core.give({ type: 'connected', peerId: 'old' })
      syncWith(core, 'old')
      core.learn([endFact('old')])
      core.pass(lease)
      return core
    })
    const rolls = sides.map(({ state }) => state.election.roll!)
    expect(rolls).toMatchObject([{ term: 1 }, { term: 1 }])
    for (const core of sides)
      for (const roll of rolls) core.hear('x', { type: 'facts', facts: [], claim: null, roll }, 'gossip')
    expect(sides[0]!.state.election.roll).toEqual(sides[1]!.state.election.roll)
  })

  test('a root whose peer id an earlier process may have had abstains for a lease', () => {
    const core = amongOlder({ b: 9, c: 12 }, true)
    const beat = { type: 'beat', token: { term: 3, inc: 9, peerId: 'b' }, beat: 1 } as const
    expect(grants(core, 'c', 12)).toBe(false)
    expect(sent(core.hear('b', beat), 'beaten')).toEqual([])
    expect(sent(core.pass(lease - 1), 'prevote')).toEqual([])
    core.pass(1)
    expect(sent(core.hear('b', beat), 'beaten')).toHaveLength(1)
  })

  test('only a root without a roll votes for one of them', () => {
    expect(grants(amongOlder({ old: 1 }), 'old', 1)).toBe(true)
    const core = electorAmong({ b: 11, c: 12 })
    core.learn([olderRootFact('old')])
    core.give({ type: 'connected', peerId: 'old' })
    expect(grants(core, 'old', 1)).toBe(false)
  })
})

test('a machine that has met others, and has no roll, elects nobody until it sees one', () => {
  const core = rootAmong({}, { hasMet: true })
  expect(arbitersIn(core.pass(60_000))).toEqual([])
  core.meet('b', { inc: 11 })
  expect(arbitersIn(elect(core, ['b']))).toEqual(['me'])
})
