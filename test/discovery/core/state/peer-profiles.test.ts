import { expect, test } from 'vitest'
import { holds } from '../../../../discovery/core/leases/claims.ts'
import { type ProfileName, profiles } from '../../../../discovery/records/profile.ts'
import { cut } from '../../../simulator/network.ts'
import { Simulation } from '../../../simulator/simulation.ts'
import { CoreHarness, record, recordFact } from '../../support/core-harness.ts'
import { declareQuorum } from '../../../../discovery/core/state/quorum.ts'

const { loopback, wan } = profiles

/** The grace period of a restarted sole elector that knows of a root whose record names no profile. */
function graceBeside(told: ProfileName | undefined): number {
  const core = new CoreHarness(record('me', { name: 'me' }), {}, declareQuorum(['me']))
  core.start(false, { roll: ['me'], settled: true, term: 3, candidate: null })
  const fact = recordFact('older')
  if (fact.kind === 'record') Reflect.deleteProperty(fact.known.record, 'profile')
  core.learn([fact])
  if (told !== undefined) core.give({ type: 'profile', peerId: 'older', inc: 1, profile: told })
  while (core.state.claims.table === undefined && core.now < wan.lease)
    for (const effect of core.pass(10)) if (effect.type === 'persist') core.give({ type: 'persisted', id: effect.id })
  return core.state.claims.table!.openAt - core.now
}

test("a new arbiter's grace period follows an older root's profile, and the longest while that is unknown", () => {
  expect(graceBeside('loopback')).toBe(loopback.lease + loopback.claimLease)
  expect(graceBeside('lan')).toBe(profiles.lan.lease + profiles.lan.claimLease)
  expect(graceBeside(undefined)).toBe(40_000)
})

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
