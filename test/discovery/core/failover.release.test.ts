import { describe, expect, test } from 'vitest'
import { arbiterOf } from '../../../discovery/core/election/follow-leader.ts'
import { holds } from '../../../discovery/core/leases/claims.ts'
import { type ProfileName, profiles } from '../../../discovery/records/profile.ts'
import type { SimulatedActor } from '../../simulator/actor.ts'
import { cut, type NetworkClass } from '../../simulator/network.ts'
import { Simulation } from '../../simulator/simulation.ts'

/** Roots `r0`, `r1`... at peace, the oldest first. The simulator throws if a name gets two holders. */
function settled(count: number, profile: ProfileName, electors = 0, network: NetworkClass = profile) {
  const quorum = electors === 0 ? undefined : Array.from({ length: electors }, (_, index) => `name of r${index}`)
  const simulation = new Simulation({ seed: 1, profile, quorum, network })
  const pass = (ms: number): void => simulation.clock.runUntil(simulation.now + ms)
  const roots = Array.from({ length: count }, (_, index) => {
    pass(20)
    return simulation.startRoot(`r${index}`)
  })
  pass(10 * profiles[profile].lease)
  return {
    simulation,
    roots,
    pass,
    arbiter: roots.find((root) => simulation.isArbiter(root))!,
    claim: (actor: SimulatedActor) => simulation.give(actor, { type: 'claim', id: 1, name: 'ledger' }),
    isHeld: (actor: SimulatedActor) => holds(actor.core, 1, actor.localTime(simulation.now)),
    /** Milliseconds until a condition holds, or Infinity after five minutes. */
    timeUntil: (condition: () => boolean): number => {
      const from = simulation.now
      for (; !condition(); pass(10)) if (simulation.now > from + 300_000) return Infinity
      return simulation.now - from
    },
    /** Cuts some roots off from the others. Returns the function that ends this. */
    isolate: (side: readonly SimulatedActor[]): (() => void) => {
      const places = new Set<unknown>(side.map(({ place }) => place))
      const fault = { weather: (from: unknown, to: unknown) => (places.has(from) === places.has(to) ? undefined : cut) }
      simulation.network.disturb(fault)
      return () => {
        simulation.network.mend(fault)
        simulation.spreadNews()
      }
    },
  }
}

/** The arbiter that all these roots follow, if it is one of them. */
function arbiterAmong(roots: readonly SimulatedActor[]): SimulatedActor | undefined {
  return roots.find(({ id }) => roots.every(({ core }) => arbiterOf(core)?.peerId === id))
}

describe.each(Object.values(profiles))('with profile $name', ({ name, lease, claimLease, suspicion }) => {
  test('a hung arbiter is replaced within two leases while most electors run', () => {
    const { simulation, roots, arbiter, timeUntil } = settled(7, name)
    const hung = [arbiter, roots.find((root) => root !== arbiter)!]
    for (const root of hung) simulation.pause(root, 600_000)
    const others = roots.filter((root) => !hung.includes(root))
    expect(timeUntil(() => arbiterAmong(others) !== undefined)).toBeLessThan(2 * lease)
  })

  test.each([
    [1, 2],
    [3, 7],
  ])('nobody is elected while %i electors, a majority, hang among %i roots, until they wake', (lost, count) => {
    const { simulation, roots, arbiter, pass, timeUntil } = settled(count, name)
    const electors = arbiter.core.election.roll!.seats.map(({ id }) => roots.find(({ core }) => core.seat?.id === id)!)
    const hung = [...new Set([arbiter, ...electors])].slice(0, lost)
    const others = roots.filter((root) => !hung.includes(root))
    for (const root of hung) simulation.pause(root, 600_000)
    pass(2 * (suspicion.max + lease))
    expect(others.map(({ core }) => core.arbiter)).toEqual(others.map(() => null))
    for (const root of hung) simulation.resume(root)
    expect(timeUntil(() => arbiterAmong(roots) !== undefined)).toBeLessThan(suspicion.max + lease)
  })

  test('a minority of declared electors loses its claims within an arbiter lease and a claim lease, and grants no more', () => {
    const { roots, arbiter, pass, claim, isHeld, isolate, timeUntil } = settled(4, name, 3)
    const holder = roots[3]!
    claim(holder)
    timeUntil(() => isHeld(holder))
    pass(profiles[name].claimRenew / 2)
    isolate([arbiter, holder])
    expect(timeUntil(() => !isHeld(holder))).toBeLessThanOrEqual(lease + claimLease)
    claim(holder)
    pass(5 * claimLease)
    expect([isHeld(holder), arbiter.core.election.leadership]).toEqual([false, undefined])
  })
})

test('electors that return at once with a shorter profile wait out the claims of the longer one', () => {
  const { simulation, roots, arbiter, pass, claim, isHeld, isolate, timeUntil } = settled(4, 'wan', 3, 'lan')
  const { lease, claimLease } = profiles.wan
  const holder = roots[3]!
  const stopped = roots.slice(0, 3).filter((root) => root !== arbiter)
  // The worst case: they stop just after a heartbeat, and the arbiter grants the name at the end of its lease.
  const leaseUntil = (): number | undefined => arbiter.core.election.leadership?.leaseUntil
  const before = leaseUntil()
  timeUntil(() => leaseUntil() !== before)
  for (const root of stopped) simulation.crash(root)
  isolate([arbiter, holder])
  pass(lease - 1_000)
  claim(holder)
  pass(1_000)
  expect(isHeld(holder)).toBe(true)

  const heir = simulation.startRoot(stopped[0]!.id, { profile: 'loopback', peers: [] })
  simulation.startRoot(stopped[1]!.id, { profile: 'loopback', peers: [{ peerId: heir.id, addrs: [heir.address] }] })
  claim(heir)
  // The stored promise, and then the grace period.
  expect(timeUntil(() => isHeld(heir))).toBeLessThan(3 * lease + claimLease)
  expect(isHeld(holder)).toBe(false)
})

test('when a partition heals, no root loses sight of a live root of its own side', () => {
  const { roots, isolate, timeUntil, pass } = settled(10, 'loopback')
  const sides = [roots.slice(0, 4), roots.slice(4)] as const
  const mend = isolate(sides[1])
  timeUntil(() => sides.every((side) => side.every(({ core }) => core.registry.rootCount === side.length)))
  pass(10 * profiles.loopback.lease)
  const verdicts = (): number[] => roots.map(({ core }) => core.counters.verdicts)
  const before = verdicts()
  mend()
  const missed = new Set<string>()
  for (let ms = 0; ms < 20_000; ms += 5) {
    for (const side of sides)
      for (const { id, core } of side)
        for (const other of side) if (core.registry.get(other.id) === undefined) missed.add(`${id} ${other.id}`)
    pass(5)
  }
  expect([...missed]).toEqual([])
  expect(verdicts()).toEqual(before)
  expect(roots.map(({ core }) => core.registry.rootCount)).toEqual(roots.map(() => 10))
})

test('an arbiter that succeeds itself grants a free name at once', () => {
  const { simulation, arbiter, pass, claim, isHeld, timeUntil } = settled(1, 'loopback')
  const { term } = arbiterOf(arbiter.core)!
  simulation.pause(arbiter, 2 * profiles.loopback.lease)
  pass(2 * profiles.loopback.lease + 100)
  expect(arbiterOf(arbiter.core)?.term).toBe(term + 1)
  claim(arbiter)
  expect(timeUntil(() => isHeld(arbiter))).toBeLessThan(100)
})
