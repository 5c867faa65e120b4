import { describe, expect, test } from 'vitest'
import { isArbiter } from '../../../../discovery/core/election/election.ts'
import { arbiterOf } from '../../../../discovery/core/election/follow-leader.ts'
import type { Effect } from '../../../../discovery/core/state/effect.ts'
import { declareQuorum, type Quorum } from '../../../../discovery/core/state/quorum.ts'
import type { Roll } from '../../../../discovery/core/state/roll.ts'
import { profiles } from '../../../../discovery/records/profile.ts'
import { type CoreHarness, endFact, events, sent } from '../../support/core-harness.ts'
import { elect, freeSeat, rollOf, rootAmong, save, untilAsking, votesIn } from '../../support/election-harness.ts'

const { lease } = profiles.loopback
const names = ['name of b', 'name of c', 'name of me']
const byNames = declareQuorum(names)
const electorate = byNames.name
const roll = rollOf(['me', 'b', 'c'], { electorate })

function elector(others: Record<string, number>, stored?: Roll, quorum: Quorum = byNames): CoreHarness {
  return rootAmong(others, { quorum, seat: { found: freeSeat({ roll: stored }) } })
}

const askVote = (core: CoreHarness, from: string, term: number, inc: number, of = electorate): Effect[] =>
  core.hear(from, { type: 'vote', term, inc, electorate: of, claim: null, roll })

const problems = (effects: readonly Effect[]): unknown[] =>
  events(effects).flatMap((event) => (event.type === 'electorate' ? [[event.problem, ...event.names]] : []))

describe('declared electors', () => {
  test.each([byNames, declareQuorum(3)])('must all agree at their first start: $name', (quorum) => {
    const core = elector({ b: 11, c: 12 }, undefined, quorum)
    elect(core, ['b'])
    expect(core.state.counters.elections).toBe(0)
    elect(core, ['b', 'c'])
    expect(isArbiter(core.state, core.now)).toBe(true)
  })

  test.each([
    [byNames, ['incomplete', 'name of c']],
    [declareQuorum(3), ['incomplete']],
  ])('report once that their first start is waiting: %#', (quorum, problem) => {
    const core = elector({ b: 11 }, undefined, quorum)
    elect(core, ['b'])
    expect(problems(core.pass(60_000))).toEqual([problem])
    expect(core.state.counters.elections).toBe(0)
  })

  test('need only a majority after that', () => {
    const core = elector({ b: 11 }, roll)
    elect(core, ['b'])
    expect(isArbiter(core.state, core.now)).toBe(true)
  })

  test('do not count one that has lost its file, though it has the name', () => {
    const core = elector({ d: 1 }, roll)
    core.meet('b2', { name: 'name of b' })
    elect(core, ['b2'])
    expect(core.state.counters.elections).toBe(0)
  })

  test('ignore a stored roll of another list', () => {
    const core = elector({ b: 11 }, rollOf(['me'], { electorate: declareQuorum(['name of me']).name }))
    elect(core, ['b'])
    expect(core.state.election.roll).toBeUndefined()
    expect(core.state.counters.elections).toBe(0)
  })

  test('are never reset', () => {
    const core = elector({}, roll)
    expect(events([...core.give({ type: 'reset' }), ...core.pass(10 * lease)])).toEqual([])
    expect(core.state.election.roll).toEqual(roll)
  })

  test('refuse a vote for another electorate, count it, and report it once', () => {
    const core = elector({ b: 11, c: 12 }, roll)
    const other = declareQuorum(['a', 'b']).name
    const asked = askVote(core, 'b', 6, 11, other)
    expect(votesIn(asked)).toEqual([false])
    expect(problems(asked)).toEqual([['differs', 'name of b']])
    expect(problems(askVote(core, 'b', 7, 11, other))).toEqual([])
    expect(core.state.counters.foreignVotes).toBe(2)
  })

  test('follow no arbiter of another electorate', () => {
    const core = elector({ b: 11, c: 12 }, roll)
    const tell = (of: string | undefined): Effect[] =>
      core.hear('b', {
        type: 'facts',
        facts: [],
        claim: { token: { term: 9, inc: 11, peerId: 'b' }, held: true, electorate: of },
      })
    tell(undefined)
    tell('size:3')
    expect([arbiterOf(core.state), core.state.election.term]).toEqual([null, 0])
    tell(electorate)
    expect(arbiterOf(core.state)?.peerId).toBe('b')
  })

  test('wait for the lease of an arbiter that is called dead, and not for one that has left', () => {
    const core = elector({ b: 11, c: 12 }, roll)
    core.hear('b', { type: 'beat', token: { term: 6, inc: 11, peerId: 'b' }, beat: 1, electorate })
    core.give({ type: 'disconnected', peerId: 'b' })
    core.learn([endFact('b', { inc: 11 })])
    expect(votesIn(askVote(core, 'c', 7, 12))).toEqual([false])
    core.learn([endFact('b', { inc: 11, state: 'left', by: 'b' })])
    expect(votesIn(askVote(core, 'c', 7, 12))).toEqual([true])
  })

  test('ask only the root with the seat, if two have an elector’s name', () => {
    const core = elector({ b: 11, c: 12 }, roll)
    core.meet('b2', { name: 'name of b', inc: 99 })
    expect(sent(untilAsking(core), 'prevote').map(({ to }) => to)).toEqual(['b', 'c'])
  })

  test('report a younger root that has taken their name', () => {
    const core = elector({ b: 11, c: 12 }, roll)
    expect(problems(core.meet('me2', { name: 'name of me', inc: 99 }))).toEqual([['doubled', 'name of me']])
  })

  test('tell an elector of the last release their names and the term', () => {
    const core = elector({ b: 11, c: 12 }, roll)
    askVote(core, 'c', 6, 12)
    const asked = core.hear('b', { type: 'rollcall', inc: 11, roll: null, settled: false, term: 0, electorate })
    expect(sent(asked, 'roll')).toMatchObject([
      { message: { inc: 11, roll: names, settled: true, term: 6, electorate } },
    ])
  })
})

test.each([[['name of me']], [1]])('one elector, declared as %s, stores its vote and elects itself', (declared) => {
  const core = rootAmong({}, { quorum: declareQuorum(declared), seat: { found: freeSeat(), isHeld: () => true } })
  expect(isArbiter(core.state, core.now)).toBe(false)
  save(core)
  expect(isArbiter(core.state, core.now)).toBe(true)
  expect(core.state.seat?.stored).toMatchObject({ term: 1, boundTo: { peerId: 'me' }, roll: { seats: [{ id: 'me' }] } })
})
