import { describe, expect, test } from 'vitest'
import { holds } from '../../discovery/core/leases/claims.ts'
import { type ProfileName, profiles } from '../../discovery/records/profile.ts'
import type { SimulatedActor } from './actor.ts'
import { cut } from './network.ts'
import { Simulation } from './simulation.ts'

const names = Object.keys(profiles) as ProfileName[]
const pairs = names.flatMap((first) => names.filter((second) => second !== first).map((second) => [first, second]))

/** Roots `r0`, `r1`... with these profiles. The first `electors` of them are declared. */
function settled(electors: number, ...each: (ProfileName | undefined)[]) {
  const quorum = Array.from({ length: electors }, (_, index) => `name of r${index}`)
  const simulation = new Simulation({ seed: 5, profile: 'lan', quorum })
  const roots = each.map((profile, index) => simulation.startRoot(`r${index}`, { profile }))
  const pass = (ms: number) => simulation.clock.runUntil(simulation.now + ms)
  const claim = (actor: SimulatedActor) => simulation.give(actor, { type: 'claim', id: 1, name: 'ledger' })
  const isHeld = (actor: SimulatedActor) => holds(actor.core, 1, actor.localTime(simulation.now))
  const isolate = (...actors: SimulatedActor[]) => {
    const side = new Set(actors.map(({ place }) => place))
    simulation.network.disturb({ weather: (from, to) => (side.has(from) === side.has(to) ? undefined : cut) })
  }
  pass(30_000)
  return { simulation, roots, pass, claim, isHeld, isolate }
}

// The simulator throws as soon as two actors hold one name, or two arbiters a lease.
describe.each(pairs)('with profiles %s and %s', (first, second) => {
  test('a holder keeps its claim in peace, and loses it before the next gets it', () => {
    const { roots, pass, claim, isHeld, isolate } = settled(1, first, second)
    const [judge, holder] = roots as [SimulatedActor, SimulatedActor]
    claim(holder)
    pass(100)
    claim(judge)
    pass(120_000)
    expect([isHeld(holder), isHeld(judge)]).toEqual([true, false])
    isolate(holder)
    pass(35_000)
    expect([isHeld(holder), isHeld(judge)]).toEqual([false, true])
  })

  test('an arbiter that restarts waits for a holder that it has never seen', () => {
    const { simulation, roots, pass, claim, isHeld, isolate } = settled(1, first, second)
    const [judge, holder] = roots as [SimulatedActor, SimulatedActor]
    claim(holder)
    pass(1_000)
    isolate(holder)
    simulation.crash(judge)
    const again = simulation.startRoot(judge.id, { profile: first, peers: [] })
    claim(again)
    pass(55_000)
    expect([isHeld(holder), isHeld(again)]).toEqual([false, true])
  })

  test('electors keep one arbiter in peace, and replace it only after its lease', () => {
    const { simulation, roots, pass, claim, isHeld, isolate } = settled(3, first, second, second)
    const arbiter = roots.find((root) => simulation.isArbiter(root))!
    const heir = roots.find((root) => root !== arbiter)!
    claim(arbiter)
    pass(100)
    claim(heir)
    const { elections } = simulation
    pass(120_000)
    expect(simulation.elections).toBe(elections)
    isolate(arbiter)
    pass(60_000)
    expect([isHeld(arbiter), isHeld(heir)]).toEqual([false, true])
  })
})

test('a paused root has the time that its own profile allows', () => {
  const { simulation, roots, pass } = settled(1, 'loopback', 'loopback', 'wan')
  simulation.pause(roots[2]!, profiles.wan.suspicion.min - 500)
  pass(30_000)
  expect(roots.map(({ core }) => core.counters.verdicts)).toEqual([0, 0, 0])
})

test('the grace period is that of the roll, although no voter has its profile any more', () => {
  const { simulation, roots, pass } = settled(3, 'wan', 'wan', 'wan')
  for (const root of roots) simulation.crash(root)
  const again = roots.map(({ id }) => simulation.startRoot(id, { profile: 'loopback' }))
  pass(15_000)
  const { openAt, clearAt } = again.find((root) => simulation.isArbiter(root))!.core.claims.table!
  expect(openAt - clearAt).toBeCloseTo(profiles.wan.claimLease)
})
