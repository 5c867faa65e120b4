import { expect, test } from 'vitest'
import { seeded } from '../../simulator/rng.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { releasesSince } from '../../support/released.ts'
import { searchSeeds } from '../../support/seeds.ts'
import { useBuilds } from './released-builds.ts'
import { replayStoredPrograms } from './stored-programs.ts'

const PROGRAMS = 500

const builds = useBuilds()

test.for(releasesSince('0.6.0').flatMap((release) => searchSeeds(3).map((seed) => [release, seed] as const)))(
  'random programs that %s has stored, also interrupted, replay with the same events or are refused, with seed %i',
  { timeout: INSTALL_MS },
  async ([release, seed], context) => {
    const store = await builds.newStore('SQLite', context)
    const { finished, interrupted } = await replayStoredPrograms(builds, store, release, seeded(seed), PROGRAMS)
    expect(finished + interrupted).toBeGreaterThan(0.9 * PROGRAMS)
  },
)
