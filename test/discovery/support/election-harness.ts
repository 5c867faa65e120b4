import type { Effect } from '../../../discovery/core/state/effect.ts'
import type { Roll } from '../../../discovery/core/state/roll.ts'
import type { FoundSeat, StoredSeat } from '../../../discovery/core/state/seat-state.ts'
import type { CoreOptions } from '../../../discovery/core/state/state.ts'
import { CoreHarness, events, page, record, sent } from './core-harness.ts'

/** A roll of the machines of these roots, as `record` describes them. */
export function rollOf(ids: readonly string[], fields: Partial<Roll> = {}): Roll {
  const seats = ids.map((id) => ({ id, name: `name of ${id}`, at: [`/sim/${id}`] }))
  return { term: 0, serial: 0, seats, isNamed: false, profile: 'loopback', ...fields }
}

/** What the root `me` finds in a seat that is free. */
export function freeSeat(stored: Partial<StoredSeat> = {}): FoundSeat {
  return { stored: { id: 'me', term: 0, offset: 0, ...stored }, turn: 1 }
}

/** The root `me`, of inc 10, which has joined these roots, given with their incs. */
export function rootAmong(others: Record<string, number>, options: Partial<CoreOptions> = {}): CoreHarness {
  const core = new CoreHarness(record('me', { inc: 10 }), {}, options)
  const [first] = Object.keys(others)
  core.start(first !== undefined)
  for (const [peerId, inc] of Object.entries(others)) core.meet(peerId, { inc })
  if (first !== undefined) syncWith(core, first)
  return core
}

/** Like `rootAmong`, with a roll of all of them, and a seat in memory. */
export function electorAmong(
  others: Record<string, number>,
  roll = rollOf(['me', ...Object.keys(others)]),
): CoreHarness {
  return rootAmong(others, { seat: { found: freeSeat({ roll }) } })
}

export function syncWith(core: CoreHarness, peerId: string): Effect[] {
  return core.hear(peerId, page([], core.state.registry.digest))
}

/** Lets these voters grant what the core has asked for. */
export function grant(core: CoreHarness, effects: readonly Effect[], voters: readonly string[]): Effect[] {
  const asked = [...sent(effects, 'prevote'), ...sent(effects, 'vote')].filter(({ to }) => voters.includes(to))
  return asked.flatMap(({ to, message: { type, term, round, electorate } }) => {
    const ballot = { term, round, electorate, granted: true, seen: 0, claim: null, seat: seatOf(core, to) }
    return core.hear(to, { type: type === 'vote' ? 'voted' : 'prevoted', ...ballot })
  })
}

/** Lets time pass until the core asks for votes, or for two leases. */
export function untilAsking(core: CoreHarness): Effect[] {
  const { lease } = core.state.profile
  for (const end = core.now + 2 * lease; core.now < end;) {
    const effects = core.pass(10)
    if (sent(effects, 'prevote').length > 0) return effects
  }
  return []
}

/** Lets the core win with the votes of these. */
export function elect(core: CoreHarness, voters: readonly string[]): Effect[] {
  return grant(core, grant(core, untilAsking(core), voters), voters)
}

/** Lets these members answer the heartbeats, without having stored their roll. */
export function acknowledge(core: CoreHarness, effects: readonly Effect[], members: readonly string[]): Effect[] {
  return sent(effects, 'beat')
    .filter(({ to }) => members.includes(to))
    .flatMap(({ to, message: { token, beat } }) =>
      core.hear(to, { type: 'beaten', token, beat, seat: seatOf(core, to) }),
    )
}

/** Ends the writes of the seat's file. */
export function save(core: CoreHarness): Effect[] {
  const effects: Effect[] = []
  while (core.state.seat?.writing !== undefined) effects.push(...core.give({ type: 'persisted', isSaved: true }))
  return effects
}

/** Whether each vote that was sent is a yes that counts for a seat. */
export function votesIn(effects: readonly Effect[]): boolean[] {
  return sent(effects, 'voted').map(({ message }) => message.granted && message.seat !== undefined)
}

/** The arbiters that were announced; null for none. */
export function arbitersIn(effects: readonly Effect[]): (string | null)[] {
  return events(effects).flatMap((event) => (event.type === 'arbiter' ? [event.token?.peerId ?? null] : []))
}

function seatOf({ state }: CoreHarness, peerId: string): string | undefined {
  return state.registry.get(peerId)?.seat?.id
}
