import { describe, expect, test } from 'vitest'
import { arbiterOf } from '../../../../discovery/core/election/follow-leader.ts'
import { isArbiter } from '../../../../discovery/core/election/election.ts'
import { CLOCK_MARGIN } from '../../../../discovery/core/election/leadership.ts'
import { profiles } from '../../../../discovery/records/profile.ts'
import { CoreHarness, endFact, events, published, record, recordFact, sent } from '../../support/core-harness.ts'
import {
  acknowledge,
  arbitersIn,
  elect,
  electorAmong,
  grant,
  rollOf,
  syncWith,
  untilAsking,
  votesIn,
} from '../../support/election-harness.ts'

const { lease, heartbeat: beat, rankDelay } = profiles.loopback
/** How long an arbiter itself counts a lease: clocks may differ by the rest. */
const leadershipMs = lease * (1 - CLOCK_MARGIN)

describe('a mesh of one', () => {
  test('elects itself at once', () => {
    const core = new CoreHarness(record('me'))
    const effects = core.start()
    expect(arbitersIn(effects)).toEqual(['me'])
    expect(isArbiter(core.state, 0)).toBe(true)
  })

  test('stays arbiter without further elections', () => {
    const core = new CoreHarness(record('me'))
    core.start()
    expect(arbitersIn(core.pass(100 * lease))).toEqual([])
    expect(core.state.counters.elections).toBe(1)
  })

  test('steps down when it wakes up after more than a lease, and is elected at a higher term', () => {
    const core = new CoreHarness(record('me'))
    core.start()
    const before = core.state.election.claim?.token.term ?? 0
    core.now += lease + 1
    core.give({ type: 'timer', name: 'sync' })
    expect(core.state.election.claim?.token.term).toBe(before + 1)
  })
})

describe('a candidate', () => {
  test('runs a PreVote, then a vote, and needs a majority in each', () => {
    const core = electorAmong({ b: 11, c: 12 })
    const asking = core.pass(2 * rankDelay)
    expect(sent(asking, 'prevote').map(({ to }) => to)).toEqual(['b', 'c'])
    expect(core.state.election.term).toBe(0)
    const standing = grant(core, asking, ['b'])
    expect(sent(standing, 'vote').map(({ to }) => to)).toEqual(['b', 'c'])
    const won = grant(core, standing, ['b'])
    expect(arbitersIn(won)).toEqual(['me'])
    expect(sent(won, 'beat').map(({ to }) => to)).toContain('c')
  })

  test('does not win with less, or with the votes of strangers', () => {
    const core = electorAmong({ b: 11, c: 12, d: 13 })
    const standing = grant(core, core.pass(5 * rankDelay), ['b', 'c'])
    core.meet('stranger')
    core.hear('stranger', { type: 'voted', term: 1, granted: true, seen: 0, claim: null, seat: 'stranger' })
    grant(core, standing, ['b'])
    expect(isArbiter(core.state, core.now)).toBe(false)
  })

  test('waits by its place on the roll', () => {
    const startOf = (ids: readonly string[]) =>
      electorAmong({ b: 11, c: 12, d: 13 }, rollOf(ids)).state.timers.get('election')
    expect(startOf(['me', 'b', 'c', 'd'])).toBeLessThan(rankDelay)
    expect(startOf(['b', 'c', 'd', 'me'])).toBeGreaterThanOrEqual(3 * rankDelay)
  })

  test('has a seat on the roll', () => {
    const core = electorAmong({ a: 1, b: 2, c: 3 }, rollOf(['a', 'b', 'c']))
    expect(untilAsking(core)).toEqual([])
  })

  test('does not win by declaring the other seats dead', () => {
    const core = electorAmong({ b: 11, c: 12 })
    core.learn([endFact('b', { inc: 11 }), endFact('c', { inc: 12 })])
    expect(arbitersIn(core.pass(60_000))).toEqual([])
    expect(core.state.counters.elections).toBe(0)
  })

  test.each([
    [['b', 'c'], false],
    [['d', 'e'], false],
    [['b', 'd'], true],
  ])('needs a majority of both the old and the new seats during a change: %j', (voters, wins) => {
    const joint = rollOf(['me', 'd', 'e'], { before: rollOf(['me', 'b', 'c']).seats })
    const core = electorAmong({ b: 11, c: 12, d: 13, e: 14 }, joint)
    elect(core, voters)
    expect(isArbiter(core.state, core.now)).toBe(wins)
  })

  test('counts a seat once, whichever of its roots answers', () => {
    const core = electorAmong({ b: 11, c: 12, d: 13, e: 14 })
    core.meet('b2', { inc: 15, seat: { id: 'b', turn: 0, join: 'none' } })
    grant(core, grant(core, untilAsking(core), ['b', 'c']), ['b'])
    core.hear('b2', { type: 'voted', term: 1, granted: true, seen: 0, claim: null, seat: 'b' })
    expect(core.state.election.candidacy?.granted).toEqual(new Set(['me', 'b']))
    expect(isArbiter(core.state, core.now)).toBe(false)
  })

  test('withdraws when a voter tells it of a newer roll', () => {
    const core = electorAmong({ b: 11, c: 12 })
    const asking = untilAsking(core)
    const roll = rollOf(['b'], { serial: 2 })
    core.hear('b', { type: 'prevoted', term: 1, granted: false, seen: 0, claim: null, seat: 'b', roll })
    expect(sent(grant(core, asking, ['c']), 'vote')).toEqual([])
    expect(untilAsking(core)).toEqual([])
  })

  test('withdraws after acknowledging another arbiter’s late heartbeat', () => {
    const core = electorAmong({ b: 11, c: 12 })
    core.hear('b', { type: 'beat', token: { term: 5, inc: 11, peerId: 'b' }, beat: 1 })
    core.now += lease
    const asking = core.pass(2 * rankDelay)
    expect(sent(asking, 'prevote')).not.toEqual([])
    const late = core.hear('b', { type: 'beat', token: { term: 5, inc: 11, peerId: 'b' }, beat: 2 })
    expect(sent(late, 'beaten')).toHaveLength(1)
    expect(sent(grant(core, asking, ['c']), 'vote')).toEqual([])
    expect([...core.state.election.promises.keys()]).toEqual(['b'])
  })

  test('releases votes that came too late', () => {
    const core = electorAmong({ b: 11, c: 12 })
    const standing = grant(core, core.pass(2 * rankDelay), ['b'])
    core.pass(profiles.loopback.ballot)
    expect(sent(grant(core, standing, ['c']), 'release')).toMatchObject([{ to: 'c', message: { term: 1 } }])
  })

  test('that is refused learns the term and the arbiter', () => {
    const core = electorAmong({ b: 11, c: 12 })
    const [ask] = sent(core.pass(2 * rankDelay), 'prevote')
    const claim = { token: { term: 7, inc: 11, peerId: 'b' }, held: true }
    core.hear('c', { type: 'prevoted', term: ask?.message.term ?? 0, granted: false, seen: 7, claim })
    expect(arbiterOf(core.state)?.peerId).toBe('b')
    expect(core.state.election.candidacy).toBeUndefined()
  })
})

describe('a voter', () => {
  const roll = rollOf(['me', 'a', 'b'])
  const vote = (core: CoreHarness, from: string, term: number, inc: number) =>
    votesIn(core.hear(from, { type: 'vote', term, inc, claim: null, roll }))

  test('refuses a candidate with an older roll, and tells it of its own', () => {
    const newer = { ...roll, serial: 1 }
    const core = electorAmong({ a: 1, b: 2 }, newer)
    const answers = sent(core.hear('a', { type: 'vote', term: 5, inc: 1, claim: null, roll }), 'voted')
    expect(answers).toMatchObject([{ message: { granted: false, roll: newer } }])
  })

  test('that has voted for its arbiter again is not freed by the end of the former term', () => {
    const core = electorAmong({ a: 1, b: 2 })
    const token = { term: 5, inc: 1, peerId: 'a' }
    core.hear('a', { type: 'beat', token, beat: 1 })
    expect(vote(core, 'a', 6, 1)).toEqual([true])
    core.hear('a', { type: 'beat', token, beat: 2 })
    core.hear('a', { type: 'release', term: 5 })
    expect(vote(core, 'b', 7, 2)).toEqual([false])
  })

  test('votes for one candidate per term, and may repeat that vote', () => {
    const core = electorAmong({ a: 1, b: 2 })
    expect(vote(core, 'a', 5, 1)).toEqual([true])
    core.now += lease + 1
    expect(vote(core, 'b', 5, 2)).toEqual([false])
    expect(vote(core, 'a', 5, 1)).toEqual([true])
    core.now += lease + 1
    expect(vote(core, 'b', 6, 2)).toEqual([true])
  })

  test('does not vote for another within the lease that it promised', () => {
    const core = electorAmong({ a: 1, b: 2 })
    vote(core, 'a', 5, 1)
    core.hear('a', { type: 'beat', token: { term: 5, inc: 1, peerId: 'a' }, beat: 1 })
    core.now += lease - 1
    expect(vote(core, 'b', 6, 2)).toEqual([false])
  })

  test('does not vote for a stranger or an earlier incarnation, or before it has joined', () => {
    const core = electorAmong({ a: 1, b: 2 })
    core.give({ type: 'connected', peerId: 'stranger' })
    expect(vote(core, 'stranger', 5, 1)).toEqual([false])
    expect(vote(core, 'a', 5, 0)).toEqual([false])
    const newcomer = new CoreHarness(record('me', { inc: 10 }))
    newcomer.start(true)
    newcomer.meet('a')
    expect(vote(newcomer, 'a', 5, 1)).toEqual([false])
  })

  test('answers a PreVote without promising anything', () => {
    const core = electorAmong({ a: 1, b: 2 })
    const answers = sent(core.hear('a', { type: 'prevote', term: 5, inc: 1, claim: null, roll }), 'prevoted')
    expect(answers).toMatchObject([{ message: { granted: true } }])
    expect(core.state.election.promises.size).toBe(0)
    expect(vote(core, 'b', 5, 2)).toEqual([true])
  })

  test('is freed by its candidate’s release, but not by a stale one', () => {
    const core = electorAmong({ a: 1, b: 2 })
    vote(core, 'a', 5, 1)
    core.hear('a', { type: 'release', term: 4 })
    expect(vote(core, 'b', 6, 2)).toEqual([false])
    core.hear('a', { type: 'release', term: 5 })
    expect(vote(core, 'b', 6, 2)).toEqual([true])
  })

  test('waits for the lease of an arbiter that was declared dead, unless it has seen its process exit', () => {
    const core = electorAmong({ a: 1, b: 2 })
    core.hear('a', { type: 'beat', token: { term: 5, inc: 1, peerId: 'a' }, beat: 1 })
    core.learn([endFact('a')])
    expect(vote(core, 'b', 6, 2)).toEqual([false])
    core.give({ type: 'disconnected', peerId: 'a' })
    expect(vote(core, 'b', 6, 2)).toEqual([false])
    core.give({ type: 'rootExited', peerId: 'a', inc: 1 })
    expect(vote(core, 'b', 6, 2)).toEqual([true])
  })

  test('follows a higher arbiter at once, and acknowledges it when its promise to the former one is over', () => {
    const core = electorAmong({ a: 1, b: 2 })
    core.hear('a', { type: 'beat', token: { term: 5, inc: 1, peerId: 'a' }, beat: 1 })
    const higher = { type: 'beat', token: { term: 6, inc: 2, peerId: 'b' }, beat: 1 } as const
    expect(sent(core.hear('b', higher), 'beaten')).toEqual([])
    expect(arbiterOf(core.state)?.peerId).toBe('b')
    core.hear('a', { type: 'release', term: 5 })
    expect(sent(core.hear('b', higher), 'beaten')).toHaveLength(1)
  })

  test('does not stand or vote against an arbiter that it hears of', () => {
    const core = electorAmong({ a: 1, b: 2 })
    core.hear('a', { type: 'beat', token: { term: 5, inc: 1, peerId: 'a' }, beat: 1 })
    core.hear('b', { type: 'beat', token: { term: 6, inc: 2, peerId: 'b' }, beat: 1 })
    core.now += lease - 1
    core.hear('b', { type: 'beat', token: { term: 6, inc: 2, peerId: 'b' }, beat: 2 })
    core.now += lease - 1
    expect(vote(core, 'a', 7, 1)).toEqual([false])
    expect(sent(core.pass(0), 'prevote')).toEqual([])
  })

  test('is never a child actor', () => {
    const core = new CoreHarness(record('me', { parent: 'a', inc: 10 }))
    core.start()
    core.meet('a')
    syncWith(core, 'a')
    expect(vote(core, 'a', 5, 1)).toEqual([false])
    expect(core.state.timers.has('election')).toBe(false)
  })
})

describe('an arbiter', () => {
  test('leads while a majority acknowledges, and for at most a lease after sending the last acknowledged heartbeat', () => {
    const core = electorAmong({ b: 11, c: 12 })
    acknowledge(core, elect(core, ['b']), ['b'])
    const effects = core.pass(beat)
    const sentAt = core.now
    core.now += 200
    acknowledge(core, effects, ['b'])
    core.pass(sentAt + leadershipMs - core.now - 1)
    expect(isArbiter(core.state, core.now)).toBe(true)
    const last = core.pass(1)
    expect(isArbiter(core.state, core.now)).toBe(false)
    expect(arbitersIn(last)).toEqual([null])
    expect(sent(last, 'release').map(({ to }) => to)).toEqual(['b', 'c'])
  })

  test('steps down for a higher token, and for no lower one', () => {
    const core = electorAmong({ b: 11, c: 12 })
    elect(core, ['b'])
    const lower = { token: { term: 1, inc: 9, peerId: 'z' }, held: true }
    const told = core.hear('b', { type: 'facts', facts: [], claim: lower })
    expect(arbitersIn(told)).toEqual([])
    const higher = { token: { term: 1, inc: 11, peerId: 'b' }, held: true }
    expect(arbitersIn(core.hear('c', { type: 'facts', facts: [], claim: higher }))).toEqual(['b'])
    expect(isArbiter(core.state, core.now)).toBe(false)
  })

  test('that steps down for a higher token releases its electors', () => {
    const core = electorAmong({ b: 11, c: 12 })
    elect(core, ['b'])
    const higher = { token: { term: 9, inc: 11, peerId: 'b' }, held: true }
    const effects = core.hear('b', { type: 'facts', facts: [], claim: higher })
    expect(sent(effects, 'release')).toMatchObject([{ to: 'b' }, { to: 'c', message: { term: 1 } }])
  })

  test('tells a rival with a lower token whom to follow', () => {
    const core = electorAmong({ b: 11, c: 12 })
    elect(core, ['b'])
    const rival = { term: 0, inc: 11, peerId: 'b' }
    const answers = sent(core.hear('b', { type: 'beat', token: rival, beat: 1 }), 'facts')
    expect(answers[0]).toMatchObject({ to: 'b', message: { claim: { token: { peerId: 'me' } } } })
  })

  test('that is outbid by a root it believes dead waits a lease before outbidding it', () => {
    const core = new CoreHarness(record('me'))
    core.start()
    core.pass(2 * lease)
    core.learn([recordFact('z'), endFact('z')])
    const term = core.state.election.term + 1
    const rival = { token: { term, inc: 1, peerId: 'z' }, held: true }
    const stands = (ms: number): number => events(core.pass(ms)).filter(({ type }) => type === 'stands').length
    core.pass(1)
    core.hear('b', { type: 'facts', facts: [], claim: rival }, 'gossip')
    expect(isArbiter(core.state, core.now)).toBe(false)
    expect(stands(lease - 1)).toBe(0)
    expect(stands(2 * rankDelay)).toBe(1)
    expect(isArbiter(core.state, core.now)).toBe(true)
  })

  test('publishes its claim at once', () => {
    const core = electorAmong({ b: 11, c: 12 })
    const effects = elect(core, ['b'])
    expect(effects.filter(({ type }) => type === 'publish')).toMatchObject([
      { message: { claim: { token: { peerId: 'me', term: 1 }, held: true } } },
    ])
  })

  test('keeps the only seat while a second machine joins, whether that one answers or not', () => {
    const core = new CoreHarness(record('me'))
    core.start()
    expect(sent(core.meet('b', { inc: 11 }), 'beat').map(({ to }) => to)).toEqual(['b'])
    expect(arbitersIn(core.pass(10 * lease))).toEqual([])
    expect(core.state.election.roll?.seats).toMatchObject([{ id: 'me' }])
  })

  test('never counts seats that did not acknowledge, whatever the verdicts on them', () => {
    const core = electorAmong({ b: 11, c: 12, d: 13, e: 14 })
    acknowledge(core, elect(core, ['b', 'c']), ['b', 'c'])
    core.learn(Object.entries({ b: 11, c: 12, d: 13, e: 14 }).map(([peerId, inc]) => endFact(peerId, { inc })))
    expect(isArbiter(core.state, core.now)).toBe(true)
    core.pass(lease)
    expect(isArbiter(core.state, core.now)).toBe(false)
  })

  test('steps down when it learns of a newer roll', () => {
    const core = electorAmong({ b: 11, c: 12 })
    elect(core, ['b'])
    const roll = rollOf(['c'], { term: 2 })
    expect(arbitersIn(core.hear('c', { type: 'facts', facts: [], claim: null, roll }))).toEqual([null])
  })

  test('that must leave at once says so to its electors', () => {
    const core = electorAmong({ b: 11, c: 12 })
    elect(core, ['b'])
    const effects = core.give({ type: 'leave', isUrgent: true })
    expect(sent(effects, 'release').map(({ to }) => to)).toEqual(['b', 'c'])
    expect(events(effects).map(({ type }) => type)).toContain('left')
    expect(published(effects)).toMatchObject([{ known: { record: { status: 'left' } } }])
  })

  test('that cannot get off the roll leaves after two leases', () => {
    const core = electorAmong({ b: 11, c: 12 })
    elect(core, ['b'])
    const end = core.now + 2 * lease
    core.give({ type: 'leave' })
    while (core.now < end - 10) acknowledge(core, core.pass(10), ['b', 'c'])
    expect(core.state.own?.record.status).toBe('leaving')
    expect(events(core.pass(10))).toContainEqual({ type: 'left' })
  })
})

describe('what others learn of the arbiter', () => {
  const token = { term: 3, inc: 1, peerId: 'a' }

  test('a claim counts once its holder is known, and no longer when it is gone', () => {
    const core = new CoreHarness(record('me', { parent: 'p' }))
    core.start()
    const claim = { token, held: true }
    expect(arbitersIn(core.hear('p', { type: 'facts', facts: [], claim }, 'gossip'))).toEqual([])
    expect(arbitersIn(core.learn([recordFact('a')]))).toEqual(['a'])
    expect(arbitersIn(core.learn([endFact('a')]))).toEqual([null])
    expect(arbitersIn(core.learn([recordFact('a', { rev: 1 })]))).toEqual(['a'])
    expect(arbitersIn(core.learn([recordFact('a', { inc: 2 })]))).toEqual([null])
  })

  test('the accepted token never falls', () => {
    const core = electorAmong({ a: 1, b: 2 })
    core.hear('a', { type: 'facts', facts: [], claim: { token, held: true } })
    core.hear('b', { type: 'facts', facts: [], claim: { token: { ...token, term: 2 }, held: true } })
    expect(core.state.election.claim).toEqual({ token, held: true })
    core.hear('b', { type: 'facts', facts: [], claim: { token, held: false } })
    core.hear('b', { type: 'facts', facts: [], claim: { token, held: true } })
    expect(core.state.election.claim).toEqual({ token, held: false })
  })

  test('the claim of an earlier incarnation is no longer held', () => {
    const core = electorAmong({ b: 11 })
    core.hear('b', { type: 'facts', facts: [], claim: { token: { term: 4, inc: 9, peerId: 'me' }, held: true } })
    expect(core.state.election.claim?.held).toBe(false)
    expect(arbiterOf(core.state)).toBeNull()
  })
})
