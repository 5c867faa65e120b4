import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { beforeAll, expect, test } from 'vitest'
import { INSTALL_MS } from '../support/installed.ts'
import { lastReleaseBuild } from '../support/last-release.ts'
import { makePlan } from './plan.ts'
import { runPlan } from './run-plan.ts'
import type { CoreUnderTest } from './simulation-options.ts'
import type { Codec } from './wire.ts'

const faults = ['partition', 'isolation', 'muteArbiter', 'pausedArbiter', 'crashArbiter', 'arbiterLeaves'] as const

/** Defines a test for each seed, in which some roots run the core of the last release. */
export function describeReleasedCore(seeds: readonly number[]): void {
  let core: CoreUnderTest & Codec

  beforeAll(async () => {
    core = await loadReleasedCore()
  }, INSTALL_MS)

  test.each(seeds)('seed %i of mixed profiles breaks no law beside the last release', (seed) => {
    const plan = makePlan({ seed, mode: 'safety', electorate: 'quorum', profile: 'wan', mixed: true, faults })
    expect(runPlan(plan, { older: core }).breaches).toEqual([])
  })
}

async function loadReleasedCore(): Promise<CoreUnderTest & Codec> {
  const folder = join(await lastReleaseBuild(), 'discovery/core')
  const files = ['core.ts', 'state/state.ts', 'election/election.ts', 'state/messages.ts', 'state/parse-message.ts']
  const modules = await Promise.all(files.map((file) => import(pathToFileURL(join(folder, file)).href)))
  return Object.assign({}, ...modules) as CoreUnderTest & Codec
}
