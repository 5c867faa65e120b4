import { describe, expect, test } from 'vitest'
import { isArbiter } from '../../../../discovery/core/election/election.ts'
import { explainWait } from '../../../../discovery/core/election/explain-wait.ts'
import type { Effect } from '../../../../discovery/core/state/effect.ts'
import type { FoundSeat, StoredSeat } from '../../../../discovery/core/state/seat-state.ts'
import { profiles } from '../../../../discovery/records/profile.ts'
import { type CoreHarness, sent } from '../../support/core-harness.ts'
import {
  elect,
  freeSeat,
  grant,
  rollOf,
  rootAmong,
  save,
  untilAsking,
  votesIn,
} from '../../support/election-harness.ts'

const { lease, ballot } = profiles.loopback
const roll = rollOf(['me', 'b', 'c'])
const incs = { b: 11, c: 12 }
const token = { term: 5, inc: 11, peerId: 'b' }
const boundToB = { peerId: 'b', inc: 11, profile: 'loopback' } as const

/** An elector whose seat is a file. The test ends its writes, and can take the file away. */
function elector(stored: Partial<StoredSeat> = {}, found: Partial<FoundSeat> = {}, profile = profiles.loopback) {
  const file = { isHeld: true }
  const seat = { found: { ...freeSeat({ roll, term: 5, ...stored }), ...found }, isHeld: () => file.isHeld }
  return { core: rootAmong(incs, { seat, profile }), file }
}

const askVote = (core: CoreHarness, from: 'b' | 'c', term: number): Effect[] =>
  core.hear(from, { type: 'vote', term, round: 0, inc: incs[from], claim: null, roll })

/** Whether the last answer is a yes, once the disk has done its work. */
const getsVote = (core: CoreHarness, from: 'b' | 'c', term: number): boolean | undefined =>
  votesIn([...askVote(core, from, term), ...save(core)]).at(-1)

const writesIn = (effects: readonly Effect[]): StoredSeat[] =>
  effects.flatMap((effect) => (effect.type === 'persist' ? [effect.stored] : []))

describe('a vote', () => {
  test('is granted only after it is stored', () => {
    const { core } = elector()
    const asked = askVote(core, 'b', 6)
    expect(sent(asked, 'voted')).toMatchObject([{ message: { granted: false, isWriting: true } }])
    expect(writesIn(asked)).toMatchObject([{ term: 6, boundTo: boundToB }])
    expect(votesIn(save(core))).toEqual([true])
  })

  test('that cannot be stored is not granted, until a later write succeeds', () => {
    const { core } = elector()
    askVote(core, 'b', 6)
    expect(votesIn(core.give({ type: 'persisted', isSaved: false }))).toEqual([])
    expect(getsVote(core, 'b', 6)).toBe(false)
    expect(writesIn(core.pass(lease - 1))).toEqual([])
    expect(writesIn(core.pass(1))).toHaveLength(1)
    expect(getsVote(core, 'b', 6)).toBe(true)
  })

  test('is refused while another is being stored', () => {
    const { core } = elector()
    askVote(core, 'b', 6)
    expect(votesIn(askVote(core, 'c', 7))).toEqual([false])
    expect(sent(save(core), 'voted')).toMatchObject([{ to: 'b', message: { granted: true } }])
  })

  test('does not count once another root has taken the seat', () => {
    const { core, file } = elector()
    askVote(core, 'b', 6)
    file.isHeld = false
    expect(votesIn(save(core))).toEqual([false])
  })
})

describe('a candidate', () => {
  test('wins only when its own vote is stored', () => {
    const { core } = elector()
    elect(core, ['b'])
    expect(isArbiter(core.state, core.now)).toBe(false)
    save(core)
    expect(isArbiter(core.state, core.now)).toBe(true)
  })

  test('whose disk takes four leases wins all the same, with a whole lease', () => {
    const { core } = elector()
    elect(core, ['b'])
    for (let waited = 0; waited < 4 * lease; waited += ballot) grant(core, core.pass(ballot), ['b'])
    save(core)
    expect(isArbiter(core.state, core.now + lease / 2)).toBe(true)
    expect(core.state.counters.elections).toBe(1)
  })

  test('whose disk hangs releases its voters, who are a majority without it', () => {
    const { core } = elector()
    elect(core, ['b', 'c'])
    expect(sent(core.pass(10 * lease), 'release').map(({ to }) => to)).toEqual(['b', 'c'])
  })

  test('does not wait for ever for a voter whose disk hangs, while another needs a higher term', () => {
    const { core } = elector()
    grant(core, untilAsking(core), ['b', 'c'])
    save(core)
    const answer = { type: 'voted', term: 6, granted: false, seen: 6, claim: null } as const
    for (let round = 0; round * ballot < 10 * lease && core.state.election.candidacy !== undefined; round++) {
      core.hear('b', { ...answer, round, seat: 'b', isWriting: true })
      core.hear('c', { ...answer, round, seat: 'c' })
      core.pass(ballot)
    }
    expect(core.state.election.candidacy).toBeUndefined()
    expect(sent(untilAsking(core), 'prevote')[0]?.message.term).toBe(7)
  })
})

describe('the answer to a heartbeat', () => {
  const beat = (core: CoreHarness, count: number): Effect[] => core.hear('b', { type: 'beat', token, beat: count })

  test('waits for the disk only the first time', () => {
    const { core } = elector()
    expect(sent(beat(core, 1), 'beaten')).toEqual([])
    expect(sent(save(core), 'beaten')).toMatchObject([{ message: { beat: 1, seat: 'me' } }])
    const second = beat(core, 2)
    expect(sent(second, 'beaten')).toHaveLength(1)
    expect(writesIn(second)).toEqual([])
  })

  test('names a new roll only when that is stored', () => {
    const { core } = elector({ boundTo: boundToB })
    const asked = core.hear('b', { type: 'beat', token, beat: 1, roll: { ...roll, term: 5 } })
    const answers = sent([...asked, ...save(core)], 'beaten')
    expect(answers.map(({ message }) => message.stored?.term)).toEqual([0, 5])
  })

  test('waits until the file says how long the promise is, if the last holder had a shorter profile', () => {
    const { core } = elector({ boundTo: boundToB }, {}, profiles.wan)
    const asked = beat(core, 1)
    expect(sent(asked, 'beaten')).toEqual([])
    expect(writesIn(asked)).toMatchObject([{ boundTo: { profile: 'wan' } }])
    expect(sent(save(core), 'beaten')).toHaveLength(1)
  })

  test('is for no seat once another root has taken it', () => {
    const { core, file } = elector({ boundTo: boundToB })
    file.isHeld = false
    expect(sent(beat(core, 1), 'beaten').map(({ message }) => message.seat)).toEqual([undefined])
  })
})

describe('a root that takes a seat', () => {
  test('votes only in terms above the stored one', () => {
    const { core } = elector({ term: 6 })
    expect(getsVote(core, 'b', 6)).toBe(false)
    expect(getsVote(core, 'b', 7)).toBe(true)
  })

  test('does not repeat a vote that it gave without the seat, which may have gone to another', () => {
    const { core } = elector({}, { turn: 0, holder: 'sibling' })
    core.now += lease
    expect(sent(askVote(core, 'c', 6), 'voted')).toMatchObject([{ message: { granted: true, seat: undefined } }])
    core.give({ type: 'seatFound', found: { ...freeSeat({ roll, term: 6, boundTo: boundToB }), turn: 2 } })
    core.now += lease
    expect(getsVote(core, 'c', 6)).toBe(false)
  })

  test.each(['loopback', 'wan'] as const)('keeps the stored promise for a lease of its profile: %s', (profile) => {
    const { core } = elector({ boundTo: { ...boundToB, profile } }, { holder: 'sibling', hasEnded: true })
    core.now = profiles[profile].lease - 1
    expect(getsVote(core, 'c', 6)).toBe(false)
    core.now++
    expect(getsVote(core, 'c', 6)).toBe(true)
  })

  test.each([true, false])('is free of the holder’s promise to itself only if that has ended: %s', (hasEnded) => {
    const { core } = elector({ boundTo: { ...boundToB, peerId: 'sibling' } }, { holder: 'sibling', hasEnded })
    expect(getsVote(core, 'c', 6)).toBe(hasEnded)
  })
})

test('a root leaves its seat for a while to a taker that is not in the mesh, and says so', () => {
  const { core, file } = elector()
  file.isHeld = false
  askVote(core, 'b', 6)
  const lostAt = core.now
  const stranger = { ...freeSeat({ id: 'machine', roll, term: 5 }), turn: 0, holder: 'stranger' }
  let from = ''
  while (from === '' && core.now < lostAt + 20 * lease) {
    core.give({ type: 'seatFound', found: stranger })
    from = core.pass(lease).find((effect) => effect.type === 'takeSeat')!.from
  }
  expect(from).toBe('stranger')
  expect(core.now - lostAt).toBeGreaterThan(15 * lease)
  expect(explainWait(core)).toContain('a folder of its own')
})
