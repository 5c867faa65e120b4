import { describe, expect, test } from 'vitest'
import { isArbiter } from '../../../../discovery/core/election/election.ts'
import { arbiterOf } from '../../../../discovery/core/election/follow-leader.ts'
import { coreLimits } from '../../../../discovery/core/registry/limits.ts'
import { profiles } from '../../../../discovery/records/profile.ts'
import { CoreHarness, record, sent } from '../../support/core-harness.ts'
import { acknowledge, elect, electorAmong, rollOf } from '../../support/election-harness.ts'

const { lease, rankDelay } = profiles.loopback
const { termJump } = coreLimits
const absurd = 2 ** 50

/** A root of inc 10 with an older one, `a`, that lies, and a younger one, `b`. */
function amongLiars(): CoreHarness {
  return electorAmong({ a: 1, b: 11 })
}

const roll = rollOf(['me', 'a', 'b'])
const claimOf = (term: number) => ({ token: { term, inc: 1, peerId: 'a' }, held: true })

describe('a term far above all that is known', () => {
  const lies: [string, (core: CoreHarness) => unknown][] = [
    ['a claim', (core) => core.hear('a', { type: 'facts', facts: [], claim: claimOf(absurd) })],
    ['a claim by gossip', (core) => core.hear('x', { type: 'facts', facts: [], claim: claimOf(absurd) }, 'gossip')],
    ['a beat', (core) => core.hear('a', { type: 'beat', token: claimOf(absurd).token, beat: 1 })],
    ['a vote', (core) => core.hear('a', { type: 'vote', term: absurd, inc: 1, claim: null, roll })],
    ['a PreVote', (core) => core.hear('a', { type: 'prevote', term: absurd, inc: 1, claim: null, roll })],
    [
      'a roll',
      (core) => core.hear('a', { type: 'facts', facts: [], claim: null, roll: rollOf(['a'], { term: absurd }) }),
    ],
    [
      'a ballot',
      (core) => core.hear('a', { type: 'voted', term: 1, granted: false, seen: absurd, claim: claimOf(absurd) }),
    ],
  ]
  test.each(lies)('in %s is not believed, and counted', (_, lie) => {
    const core = amongLiars()
    lie(core)
    expect(core.state.election.term).toBe(0)
    expect(core.state.election.voted).toBeUndefined()
    expect(core.state.election.roll).toEqual(roll)
    expect(arbiterOf(core.state)).toBeNull()
    expect(core.state.counters.absurdTerms).toBeGreaterThan(0)
  })

  test('gets neither a vote nor the promise of one', () => {
    const core = amongLiars()
    const answers = [
      ...sent(core.hear('a', { type: 'vote', term: absurd, inc: 1, claim: null, roll }), 'voted'),
      ...sent(core.hear('a', { type: 'prevote', term: absurd, inc: 1, claim: null, roll }), 'prevoted'),
    ]
    expect(answers.map(({ message }) => message.granted)).toEqual([false, false])
  })

  test('blocks no election, however often it is claimed', () => {
    const core = new CoreHarness(record('me'))
    core.start()
    for (let times = 0; times < 1_000; times++) {
      core.hear('x', { type: 'facts', facts: [], claim: claimOf(absurd + times) }, 'gossip')
      core.pass(lease / 10)
    }
    expect(isArbiter(core.state, core.now)).toBe(true)
    expect(core.state.election.term).toBe(1)
  })

  test('cannot be reached by accepted steps in 400 years', () => {
    const core = amongLiars()
    let claimed = 0
    for (let leases = 0; leases < 100; leases++) {
      // whatever is said within a lease counts as one step
      for (let times = 0; times < 10; times++) {
        claimed = core.state.election.term + termJump
        core.hear('x', { type: 'facts', facts: [], claim: claimOf(claimed) }, 'gossip')
      }
      core.now += lease
    }
    expect(core.state.election.term).toBeLessThanOrEqual(100 * termJump)
    const years = (Number.MAX_SAFE_INTEGER / termJump) * (lease / 1_000 / 3_600 / 24 / 365)
    expect(years).toBeGreaterThan(400)
  })
})

describe('a mesh that has seen many elections', () => {
  test('is caught up with at once by a root that missed fewer than a million', () => {
    const core = amongLiars()
    core.hear('a', { type: 'facts', facts: [], claim: claimOf(termJump) })
    expect(arbiterOf(core.state)?.term).toBe(termJump)
  })

  test('is caught up with at one lease per million missed elections', () => {
    const core = amongLiars()
    const term = 3.5 * termJump
    let leases = 0
    for (; arbiterOf(core.state) === null && leases < 10; leases++) {
      core.hear('a', { type: 'facts', facts: [], claim: claimOf(term) })
      core.now += lease
    }
    expect(arbiterOf(core.state)?.term).toBe(term)
    expect(leases).toBe(4)
  })
})

describe('a member that lies', () => {
  test('with another’s forged token is corrected by that root, and disrupts leadership only briefly', () => {
    const core = amongLiars()
    const forged = { token: { term: 5, inc: 10, peerId: 'me' }, held: true }
    core.hear('a', { type: 'facts', facts: [], claim: forged })
    expect(core.state.election.claim).toMatchObject({ token: forged.token, held: false })
    core.now += lease
    expect(sent(core.pass(3 * rankDelay), 'prevote')[0]?.message.term).toBe(6)
  })

  test('by beats in the name of another, or of a former term, is not acknowledged', () => {
    const core = amongLiars()
    core.hear('b', { type: 'beat', token: { term: 5, inc: 11, peerId: 'b' }, beat: 1 })
    core.now += lease
    const forged = core.hear('a', { type: 'beat', token: { term: 5, inc: 11, peerId: 'b' }, beat: 2 })
    const replayed = core.hear('a', { type: 'beat', token: { term: 4, inc: 1, peerId: 'a' }, beat: 9 })
    expect(sent([...forged, ...replayed], 'beaten')).toEqual([])
  })

  test('by acknowledging for a seat that is not on the roll extends no lease', () => {
    const core = amongLiars()
    elect(core, ['b'])
    core.meet('x')
    const { token, heartbeat } = core.state.election.leadership!
    for (let beat = heartbeat; beat < heartbeat + 3; beat++) {
      core.hear('x', { type: 'beaten', token, beat, seat: 'x' })
      core.pass(lease / 3)
    }
    expect(isArbiter(core.state, core.now)).toBe(false)
  })

  test('about its last vote, or about the roll that it has stored, deposes nobody', () => {
    const core = amongLiars()
    elect(core, ['b'])
    const { token, heartbeat: beat, roll } = core.state.election.leadership!
    const stored = { term: absurd, serial: absurd }
    core.hear('a', { type: 'beaten', token, beat, seat: 'a', voted: absurd, stored })
    for (let beats = 0; beats < 6; beats++) acknowledge(core, core.pass(lease / 3), ['b'])
    expect(core.state.election.leadership).toMatchObject({ token, roll })
  })

  test('with the highest serial of a roll costs one election', () => {
    const core = amongLiars()
    elect(core, ['b'])
    const last = { ...roll, term: 1, serial: Number.MAX_SAFE_INTEGER }
    core.hear('a', { type: 'facts', facts: [], claim: null, roll: last })
    elect(core, ['b'])
    expect(core.state.election.leadership?.roll).toMatchObject({ term: 2, serial: 0 })
  })

  test('that seats have closed long ago excuses none that is in the mesh or off the roll', () => {
    const core = amongLiars()
    const closed = ['a', 'b', 'me', 'x'].map((id) => ({ id, ago: Number.MAX_SAFE_INTEGER }))
    core.hear('a', { type: 'facts', facts: [], claim: null, roll, closed })
    expect(core.state.election.closedAt.size).toBe(0)
  })

  test('by handing over leadership that it does not hold starts no election', () => {
    const core = amongLiars()
    core.hear('b', { type: 'beat', token: { term: 5, inc: 11, peerId: 'b' }, beat: 1 })
    core.hear('a', { type: 'handover', token: { term: 5, inc: 11, peerId: 'b' } })
    core.hear('a', { type: 'handover', token: { term: 4, inc: 1, peerId: 'a' } })
    expect(core.state.election.candidacy).toBeUndefined()
    expect(arbiterOf(core.state)?.peerId).toBe('b')
  })
})
