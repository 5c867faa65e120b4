import { expect, test } from 'vitest'
import { MAX_KEPT_NEWS } from '../../../discovery/lookup/events.ts'
import type { DiscoveryEvent, MemberSnapshot } from '../../../observe.ts'
import { EventCursor, type GateView } from '../../../features/observer/event-cursor.ts'

/** The second gate's clock is an hour ahead of the follower's. */
const SKEW = 3_600_000
const [HEARD, NOW] = [20_000, 24_000]

/** `a/x` is a child of `a`. */
function member(id: string, groups: string[] = []): MemberSnapshot {
  const [root = id, child] = id.split('/')
  const parent = child === undefined ? null : root
  return { name: id, id, root, parent, groups, addresses: [], modules: [], tags: [], version: null } as never
}

function event(type: string, id: string, at: number): DiscoveryEvent {
  const { parent, ...actor } = member(id)
  return { type, at, actor: { ...actor, parent: parent ?? undefined }, peer: actor, term: 2, why: 'left' } as never
}

function view(members: string[], ended: string[] = [], more: Partial<GateView> = {}): GateView {
  return {
    at: SKEW + NOW,
    startedAt: 0,
    members: members.map((id) => member(id)),
    ended: ended.map((id) => ({ id, incarnation: 1, how: 'left', by: { name: id, id }, agoMs: 1_000 })),
    ...more,
  }
}

function cursorAt(members: string[], ...live: DiscoveryEvent[]): EventCursor {
  const cursor = new EventCursor(view(members, [], { at: 0 }), 0, 0)
  for (const one of live) expect(cursor.accept(one, one.at)).toBe(true)
  return cursor
}

const later = (one: DiscoveryEvent): DiscoveryEvent => ({ ...one, at: SKEW + one.at + 100 })
const show = (events: DiscoveryEvent[]): string[] =>
  events.map((one) => `${one.type} ${'actor' in one ? one.actor?.id : ''}`)

test("a new gate's history yields the missed events once, whatever its clock", () => {
  const before = event('refuted', 'b', -2_000)
  const yielded = [event('up', 'c', 18_000), event('down', 'c', 18_500), event('suspected', 'b', 19_000)]
  const missed = [event('suspected', 'b', 21_000), event('down', 'a', 22_000), event('arbiter', 'b', 22_500)]
  const history = [before, ...yielded, ...missed].map(later)
  const { events, isComplete } = cursorAt(['a', 'b'], ...yielded).resume(history, view(['b'], ['a', 'c']), HEARD, NOW)
  expect(show(events)).toEqual(['suspected b', 'down a', 'arbiter b'])
  expect(isComplete).toBe(true)
})

test('changes of child actors follow from the member list, and are not repeated as live events', () => {
  const cursor = cursorAt(['a', 'a/x', 'b', 'b/old', 'b/busy'])
  const members = [member('b'), member('b/busy', ['crew']), member('b/new')]
  const { events, isComplete } = cursor.resume([], view([], ['a', 'b/old'], { members }), HEARD, NOW)
  expect(show(events)).toEqual(['down a', 'down a/x', 'down b/old', 'updated b/busy', 'up b/new'])
  expect(events.slice(0, 2)).toMatchObject([{ why: 'left' }, { why: 'subtree' }])
  expect(isComplete).toBe(true)
  expect(events.filter((one) => cursor.accept(one, NOW))).toEqual([])
  expect(cursor.accept(event('down', 'b/new', NOW), NOW)).toBe(true)
})

test('a new gate that is behind the former one neither undoes nor repeats its events', () => {
  const yielded = [event('down', 'b/old', 23_000), event('up', 'b/new', 23_000), event('banned', 'c', 23_000)]
  yielded.push(event('up', 'b/brief', 23_100), event('down', 'b/brief', 23_200))
  const cursor = cursorAt(['b', 'b/old'], ...yielded)
  expect(cursor.resume([], view(['b', 'b/old']), 23_500, NOW).events).toEqual([])
  expect(yielded.filter((one) => cursor.accept(later(one), NOW))).toEqual([])
})

test('a new gate that still disagrees later has the last word', () => {
  const cursor = cursorAt(['b', 'c'], event('down', 'c', 23_000))
  cursor.resume([], view(['b', 'c']), 23_500, NOW)
  expect(cursor.isSettled).toBe(false)
  expect(show(cursor.reconcile(view(['b', 'c']), NOW + 10_000))).toEqual(['up c'])
  expect(cursor.isSettled).toBe(true)
})

test('a root that returns soon after its exit is reported again', () => {
  const yielded = [event('up', 'c', 22_000), event('down', 'c', 23_000)]
  const cursor = cursorAt(['b'], ...yielded)
  cursor.resume(yielded.map(later), view(['b'], ['c']), 23_500, NOW)
  expect(cursor.accept(event('up', 'c', NOW), NOW)).toBe(true)
})

test.each([
  ['an actor came and went unseen', [], view(['b'], ['b/brief'])],
  ['the new gate started meanwhile', [], view(['b'], [], { startedAt: SKEW + HEARD + 1_000 })],
  ['its history has overflowed', Array(MAX_KEPT_NEWS).fill(later(event('refuted', 'b', 23_000))), view(['b'])],
])('a change of gate is incomplete if %s', (_, history: DiscoveryEvent[], seen) => {
  expect(cursorAt(['b']).resume(history, seen, HEARD, NOW).isComplete).toBe(false)
})

test("a change of only a host's digest of plans is no event", () => {
  const updated = (...groups: string[]): DiscoveryEvent =>
    ({ type: 'updated', at: 0, actor: member('a', groups) }) as never
  const cursor = cursorAt(['a'])
  expect(cursor.accept(updated('greenroom:plans:01'), 0)).toBe(false)
  expect(cursor.accept(updated('greenroom:plans:02'), 0)).toBe(false)
  expect(cursor.reconcile(view([], [], { members: [member('a', ['greenroom:plans:03'])] }), NOW)).toEqual([])
  expect(cursor.accept(updated('greenroom:plans:04', 'shop'), NOW)).toBe(true)
})
