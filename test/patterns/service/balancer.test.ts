import { afterEach, expect, test, vi } from 'vitest'
import { AVOID_MS, choose, MemberLoad } from '../../../patterns/service/balancer.ts'

afterEach(() => void vi.useRealTimers())

const membersOf = (count: number): MemberLoad[] => Array.from({ length: count }, (_, i) => new MemberLoad(`peer-${i}`))
const chosen = (members: MemberLoad[], times = 200): number[] =>
  [...new Set(Array.from({ length: times }, () => members.indexOf(choose(members, undefined)!)))].toSorted(
    (a, b) => a - b,
  )

test('never chooses the most loaded member', () => {
  const members = membersOf(3)
  members[1]!.running = 1
  expect(chosen(members)).toEqual([0, 2])
})

test('passes over a slow member until the others are busy, and tries it again ever more rarely', () => {
  vi.useFakeTimers()
  const members = membersOf(2)
  members[0]!.sample(performance.now() - 10, false)
  members[1]!.sample(performance.now() - 100, false)
  expect(chosen(members)).toEqual([0])
  members[0]!.running = 20
  expect(chosen(members)).toEqual([1])
  members[0]!.running = 0
  for (const ms of [400, 1_600, 6_400, 6_400]) {
    vi.advanceTimersByTime(ms - 1)
    expect(chosen(members)).toEqual([0])
    vi.advanceTimersByTime(1)
    expect(chosen(members)).toEqual([0, 1])
    members[1]!.sample(performance.now() - 100, false)
  }
})

test('avoids a failing member for twice as long each time, unless all fail', () => {
  vi.useFakeTimers()
  const members = membersOf(2)
  for (const ms of [AVOID_MS, 2 * AVOID_MS]) {
    members[0]!.avoid(false)
    vi.advanceTimersByTime(ms - 1)
    expect(chosen(members)).toEqual([1])
    vi.advanceTimersByTime(1)
    expect(chosen(members)).toEqual([0, 1])
  }
  for (const member of members) member.avoid(true)
  expect(chosen(members)).toEqual([0, 1])
})

test('spreads keys evenly, and moves only those of an unreachable member', () => {
  vi.useFakeTimers()
  const members = membersOf(5)
  const owners = (): number[] => Array.from({ length: 5_000 }, (_, i) => members.indexOf(choose(members, `user-${i}`)!))
  const before = owners()
  for (const keys of Map.groupBy(before, (owner) => owner).values())
    expect(Math.abs(keys.length - 1_000)).toBeLessThan(100)
  members[2]!.avoid(false)
  expect(owners()).toEqual(before)
  members[2]!.avoid(true)
  expect(owners().map((owner, i) => owner !== before[i])).toEqual(before.map((owner) => owner === 2))
})
