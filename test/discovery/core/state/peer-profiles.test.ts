import { expect, test } from 'vitest'
import { holds } from '../../../../discovery/core/leases/claims.ts'
import { profiles } from '../../../../discovery/records/profile.ts'
import { cut } from '../../../simulator/network.ts'
import { Simulation } from '../../../simulator/simulation.ts'

const { loopback } = profiles

test('one loopback elector gives a wan mesh its short heartbeats and claim leases', () => {
  const each = ['wan', 'wan', 'loopback', 'wan'] as const
  const simulation = new Simulation({ seed: 1, profile: 'lan', quorum: ['name of r0', 'name of r1', 'name of r2'] })
  const pass = (ms: number): void => simulation.clock.runUntil(simulation.now + ms)
  const roots = each.map((profile, index) => simulation.startRoot(`r${index}`, { profile }))
  const holder = roots[3]!
  const isHeld = (): boolean => holds(holder.core, 1, holder.localTime(simulation.now))
  pass(30_000)
  simulation.give(holder, { type: 'claim', id: 1, name: 'ledger' })
  const leadership = roots.flatMap(({ core }) => core.election.leadership ?? [])[0]!
  const before = leadership.heartbeat
  pass(20 * loopback.heartbeat)
  expect(leadership.heartbeat - before).toBeGreaterThanOrEqual(19)
  expect(isHeld()).toBe(true)
  simulation.network.disturb({
    weather: (from, to) => (from === holder.place || to === holder.place ? cut : undefined),
  })
  pass(loopback.claimLease)
  expect(isHeld()).toBe(false)
})
