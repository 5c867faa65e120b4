import { describe, expect, test } from 'vitest'
import { fixedSeeds, searchSeeds } from '../support/seeds.ts'
import { ROLL_FAULTS } from './faults/all.ts'
import { makePlan, type PlanOptions } from './plan.ts'
import { report } from './report.ts'
import { runPlan } from './run-plan.ts'

interface Campaign {
  readonly name: string
  /** New seeds in each search. */
  readonly seeds: number
  /** Fixed seeds in CI. */
  readonly inCi: number
  readonly options: Omit<PlanOptions, 'seed'>
}

const LONG_PAUSES = ['longPauses', 'manyLongPauses', 'crashRoot', 'newChild', 'weather'] as const
const FIREWALLS = ['rejectingFirewall', 'resets', 'closedPort', 'crashRoot'] as const
const RESTARTS = ['restart', 'massRestart', 'joinStorm', 'crashRoot'] as const
/** In a small mesh, most faults hit an elector. */
export const AT_THE_ROLL = {
  electorate: 'elastic',
  nodes: 3,
  disturbed: 40_000,
  faults: [
    ...ROLL_FAULTS,
    'ambush',
    'partition',
    'oneWay',
    'weather',
    'rejectingFirewall',
    'resets',
    'pausedArbiter',
    'arbiterLeaves',
    'newRoot',
    'diskLost',
    'fullDisk',
  ],
} as const
const ROLLOUTS = { electorate: 'elastic', joining: 'dns', profile: 'lan', nodes: 3, faults: ['rollOut'] } as const

const CAMPAIGNS: readonly Campaign[] = [
  { name: 'liveness, elastic', seeds: 100, inCi: 3, options: { mode: 'liveness', electorate: 'elastic' } },
  { name: 'safety, elastic', seeds: 40, inCi: 3, options: { mode: 'safety', electorate: 'elastic' } },
  { name: 'liveness, quorum', seeds: 60, inCi: 2, options: { mode: 'liveness', electorate: 'quorum' } },
  { name: 'safety, quorum', seeds: 40, inCi: 3, options: { mode: 'safety', electorate: 'quorum' } },
  { name: 'many pauses of up to a minute', seeds: 6, inCi: 1, options: { faults: LONG_PAUSES, disturbed: 150_000 } },
  { name: 'children that start with their parent’s registry', seeds: 20, inCi: 1, options: { warm: true } },
  {
    name: 'an alias of one host',
    seeds: 20,
    inCi: 1,
    options: { ...AT_THE_ROLL, joining: 'alias', disturbed: 100_000 },
  },
  { name: 'rejecting firewalls and resets', seeds: 80, inCi: 2, options: { faults: FIREWALLS } },
  { name: 'mixed profiles, safety', seeds: 80, inCi: 2, options: { mode: 'safety', profile: 'wan', mixed: true } },
  { name: 'mixed profiles, liveness', seeds: 20, inCi: 0, options: { profile: 'wan', mixed: true } },
  { name: 'roots without a port, safety', seeds: 40, inCi: 2, options: { mode: 'safety', relayed: true } },
  { name: 'roots without a port, liveness', seeds: 40, inCi: 1, options: { relayed: true } },
  { name: 'forty roots that join through seeds', seeds: 6, inCi: 0, options: { nodes: 40 } },
  { name: 'a restart storm', seeds: 20, inCi: 0, options: { electorate: 'elastic', nodes: 40, faults: RESTARTS } },
  { name: 'faults at the roll, safety', seeds: 300, inCi: 3, options: { ...AT_THE_ROLL, mode: 'safety' } },
  { name: 'faults at the roll, liveness', seeds: 150, inCi: 2, options: { ...AT_THE_ROLL, relayed: true } },
  { name: 'pods that stop in order need no reset', seeds: 40, inCi: 1, options: ROLLOUTS },
]

export function expectNoLawBroken(options: PlanOptions): void {
  const plan = makePlan(options)
  const { law, breaches } = runPlan(plan)
  if (law !== undefined) throw new Error(report(plan, law, { within: 3_000 }))
  expect(breaches).toEqual([])
}

/** Defines a test for each seed of a tier. A campaign without an electorate alternates between the two. */
export function describeCampaigns(tier: 'ci' | 'search'): void {
  describe.each(CAMPAIGNS.filter(({ inCi }) => tier === 'search' || inCi > 0))('$name', ({ seeds, inCi, options }) => {
    test.each(tier === 'ci' ? fixedSeeds(inCi) : searchSeeds(seeds))('seed %i breaks no law', (seed) => {
      expectNoLawBroken({ seed, electorate: seed % 2 === 0 ? 'quorum' : 'elastic', ...options })
    })
  })
}
