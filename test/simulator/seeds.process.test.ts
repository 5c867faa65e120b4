import { test } from 'vitest'
import { AT_THE_ROLL, describeCampaigns, expectNoLawBroken } from './campaigns.ts'
import type { PlanOptions } from './plan.ts'

describeCampaigns('ci')

/** Seeds that once broke a law, longer or with fewer kinds of faults than the campaigns. */
const oftenDead = ['slowPlace', 'muteArbiter', 'powerLoss', 'partition', 'weather'] as const
const firewalls = ['rejectingFirewall', 'resets', 'closedPort', 'crashRoot'] as const
const mixedProfiles = {
  mode: 'safety',
  electorate: 'quorum',
  profile: 'wan',
  mixed: true,
  faults: ['partition', 'isolation', 'crashArbiter'],
} as const
const remembered: readonly PlanOptions[] = [
  // A child forgot its own record after its root had long been declared dead.
  { seed: 1028, disturbed: 150_000 },
  { seed: 1041, disturbed: 150_000 },
  { seed: 1010, disturbed: 150_000, electorate: 'quorum' },
  // An actor had three children before it reached its parent, and stopped dialling the parent.
  { seed: 412 },
  // After most roots had lost power, a survivor took more than a minute to declare them dead.
  { seed: 34, faults: oftenDead },
  { seed: 140, faults: oftenDead },
  { seed: 118, faults: oftenDead, electorate: 'quorum' },
  // An arbiter left before all holders had reported, and handed over its claims as if they were complete.
  { seed: 577, electorate: 'quorum' },
  // After two roots had reconnected, one still suspected the other until it declared it dead.
  { seed: 1160 },
  { seed: 1177 },
  { seed: 1219, electorate: 'quorum' },
  // A root that was cut off elected itself while it was still probing the others.
  { seed: 5160, faults: oftenDead, warm: true },
  // Below a root whose gossip mesh was full, a grandchild's update reached the others only with the next sync.
  { seed: 9146, profile: 'wan' },
  // The arbiter took a firewall's refusals for a holder's death.
  { seed: 3, mode: 'safety', electorate: 'quorum', faults: ['rejectingFirewall', 'resets', 'closedPort'] },
  // A successor that had missed heartbeats let a live predecessor back into its committee too early.
  { seed: 19, faults: firewalls },
  // Voters took a firewall's refusals for the arbiter's death.
  { seed: 74, faults: firewalls },
  // A holder that was wrongly declared dead got the longest lease of any profile.
  { seed: 69, faults: firewalls },
  // A successor kept the claim of a leaving arbiter's child for the longest lease of any profile.
  { seed: 52, mode: 'liveness', electorate: 'elastic' },
  // Two holders, and two arbiters, counted with different leases.
  ...[19, 23].map((seed) => ({ seed, ...mixedProfiles })),
  // Two mass restarts left roots with different seeds, which they did not look up again.
  { seed: 660_901, electorate: 'elastic', nodes: 40 },
  // A reset on a machine whose clock was behind repeated a term that it had not heard of.
  { seed: 363_560, ...AT_THE_ROLL, relayed: true, joining: undefined },
]

test.each(remembered)('a seed that once broke a law breaks none: $seed', (options) => {
  expectNoLawBroken({ joining: 'invitation', ...options })
})
