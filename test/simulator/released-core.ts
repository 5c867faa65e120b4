import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { beforeAll, describe, expect, test } from 'vitest'
import { INSTALL_MS } from '../support/installed.ts'
import { releasedBuild } from '../support/released.ts'
import { makePlan } from './plan.ts'
import { runPlan } from './run-plan.ts'
import type { CoreUnderTest } from './simulation-options.ts'

// No firewall rejects here, because an arbiter of that release takes a refusal for a death.
const faults = ['partition', 'isolation', 'muteArbiter', 'pausedArbiter', 'crashArbiter', 'arbiterLeaves'] as const

/** Defines a test for each seed and profile, in which some roots run the core of 0.2.0. */
export function describeReleasedCore(seeds: readonly number[]): void {
  let core: CoreUnderTest

  beforeAll(async () => {
    core = await loadReleasedCore()
  }, INSTALL_MS)

  describe.each(['loopback', 'lan', 'wan'] as const)('beside cores of 0.2.0 with profile %s', (profile) => {
    test.each(seeds)('seed %i of mixed profiles breaks no law', (seed) => {
      const plan = makePlan({ seed, mode: 'safety', electorate: 'quorum', profile: 'wan', mixed: true, faults })
      expect(runPlan(plan, { older: { core, profile } }).breaches).toEqual([])
    })
  })

  test.each(seeds)('seed %i breaks no law among 20 roots, of which the newer ones skip probes', (seed) => {
    const plan = makePlan({
      seed,
      nodes: 20,
      mode: 'safety',
      electorate: 'quorum',
      profile: 'lan',
      mixed: true,
      faults,
    })
    expect(runPlan(plan, { older: { core, profile: 'lan' } }).breaches).toEqual([])
  })
}

async function loadReleasedCore(): Promise<CoreUnderTest> {
  const folder = join(await releasedBuild('0.2.0'), 'discovery/core')
  const files = ['core.ts', 'state/state.ts', 'election/election.ts']
  const modules = await Promise.all(files.map((file) => import(pathToFileURL(join(folder, file)).href)))
  return Object.assign({}, ...modules) as CoreUnderTest
}
