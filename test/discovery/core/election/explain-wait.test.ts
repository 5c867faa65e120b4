import { describe, expect, test } from 'vitest'
import { explainWait } from '../../../../discovery/core/election/explain-wait.ts'
import { declareQuorum } from '../../../../discovery/core/state/quorum.ts'
import type { Roll } from '../../../../discovery/core/state/roll.ts'
import type { Seeds } from '../../../../discovery/core/state/seat-state.ts'
import type { CoreOptions } from '../../../../discovery/core/state/state.ts'
import { freeSeat, rollOf, rootAmong } from '../../support/election-harness.ts'

const RESET = 'run: greenroom arbiter --reset'
const ROUTES = 'they must reach each other, and be able to write their state folders. Run: greenroom doctor'

/** What the root `me` says after a while, when none of the others answers its requests. */
function waitAmong(others: Record<string, number>, options: Partial<CoreOptions>): string {
  const core = rootAmong(others, options)
  core.pass(10_000)
  expect(core.state.arbiter).toBeNull()
  return explainWait(core)
}

/** The options of a root that has stored a roll of these seats, each with its address. */
function withRoll(seats: Record<string, string | undefined>, fields: Partial<Roll> = {}): Partial<CoreOptions> {
  const described = Object.entries(seats).map(([id, at]) => ({ id, name: id, at: at === undefined ? [] : [at] }))
  return { seat: { found: freeSeat({ roll: rollOf([], { seats: described, ...fields }) }) } }
}

function seedsAt(answers: Record<string, string | undefined>): Seeds {
  const addresses = Object.entries(answers).map(([address, peerId]) => ({ address, peerId }))
  return { addresses, nameAll: true, mayBeLate: false }
}

describe('a root that knows the electors', () => {
  test('names those that are missing, with their addresses as people write them', () => {
    const options = withRoll({ me: undefined, b: '/ip4/192.0.2.2/tcp/4001', c: '/ip6/2001:db8::3/tcp/4001' })
    expect(waitAmong({}, options)).toBe(
      `1 of 3 electors answers; 'b' at 192.0.2.2:4001 and 'c' at [2001:db8::3]:4001 are missing. Start them. If they are gone for good, ${RESET}`,
    )
  })

  test('speaks of the only one in the singular', () => {
    expect(waitAmong({}, withRoll({ b: '/dns4/b.example/tcp/4001' }))).toBe(
      `0 of 1 elector answers; 'b' at b.example:4001 is missing. Start it. If it is gone for good, ${RESET}`,
    )
  })

  test('lists at most eight', () => {
    const seats = Object.fromEntries('abcdefghij'.split('').map((id) => [id, undefined]))
    expect(waitAmong({}, withRoll(seats))).toContain("'g', 'h' and 2 more are missing")
  })

  test('counts the old seats of a change too', () => {
    const options = withRoll({ me: undefined }, { before: rollOf(['me', 'b', 'c']).seats })
    expect(waitAmong({}, options)).toMatch(/^1 of 3 electors answers; 'name of b' .* and 'name of c' .* are missing/)
  })

  test('offers no reset for declared electors', () => {
    const quorum = declareQuorum(3)
    const options = withRoll({ me: undefined, b: undefined, c: undefined }, { electorate: quorum.name })
    expect(waitAmong({}, { ...options, quorum })).toBe(
      "1 of 3 electors answers; 'b' and 'c' are missing. Start them. If they are gone for good, restart all roots with another arbiter.quorum",
    )
  })

  test('names a silent address of join, and no seat that another has replaced', () => {
    const [ofB, ofC] = ['/ip4/192.0.2.2/tcp/4001', '/ip4/192.0.2.3/tcp/4001']
    const options = { ...withRoll({ wiped: ofB }), seeds: seedsAt({ [ofB]: 'b', [ofC]: undefined }) }
    expect(waitAmong({ b: 11 }, options)).toMatch(
      /^most electors are gone, and no root of its own answers at 192\.0\.2\.3:4001 from 'join'/,
    )
  })

  test('offers no reset while a majority is in the mesh', () => {
    const options = withRoll({ me: undefined, b: undefined, c: undefined })
    expect(waitAmong({ b: 11 }, options)).toBe(`the electors have not agreed yet: ${ROUTES}`)
  })
})

describe('a root that knows no electors', () => {
  test('names the addresses of join at which nobody answers', () => {
    const seeds = seedsAt({ '/ip4/192.0.2.1/tcp/4001': 'me', '/dns/mesh.example/tcp/4001': undefined })
    expect(waitAmong({}, { seeds })).toBe(
      `no electors are known, and no root of its own answers at mesh.example:4001 from 'join'. Start one there. A root behind a forwarded port must name that address in 'announce'. If no other elector runs, ${RESET}`,
    )
  })

  test('says when join names only others', () => {
    expect(waitAmong({ b: 11 }, { seeds: seedsAt({ '/ip4/192.0.2.2/tcp/4001': 'b' }) })).toBe(
      `no electors are known, and 'join' does not name this machine. Start or reconnect one of the other machines. If no other elector runs, ${RESET}`,
    )
  })

  test.each<[string, Partial<CoreOptions>]>([
    ['was invited', { isInvited: true }],
    ['has met others', { hasMet: true }],
  ])('says that its machine is not alone if it %s', (_, options) => {
    expect(waitAmong({}, options)).toBe(
      `no electors are known, and this machine belongs to a mesh with others. Start or reconnect one of the other machines. If no other elector runs, ${RESET}`,
    )
  })

  test('offers no reset while all founders are in the mesh', () => {
    const seeds = seedsAt({ '/ip4/192.0.2.1/tcp/4001': 'me', '/ip4/192.0.2.2/tcp/4001': 'b' })
    expect(waitAmong({ b: 11 }, { seeds })).toBe(`the founders have not agreed yet: ${ROUTES}`)
  })

  test('names the declared electors that have not come, or counts them', () => {
    expect(waitAmong({}, { quorum: declareQuorum(['name of me', 'b', 'c']) })).toBe(
      "all declared electors must meet once, and 'b' and 'c' did not come yet: start them",
    )
    expect(waitAmong({ b: 11 }, { quorum: declareQuorum(3) })).toBe('3 declared electors must meet once: start 1 more')
  })

  test('advises names in place of a count, if an address of join is silent', () => {
    const options = { quorum: declareQuorum(1), seeds: seedsAt({ '/ip4/192.0.2.2/tcp/4001': undefined }) }
    expect(waitAmong({}, options)).toMatch(/answers at 192\.0\.2\.2:4001 .*\. Or give arbiter\.quorum their names$/)
  })
})
