import { expect, test } from 'vitest'
import { seeded } from '../../simulator/rng.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { searchSeeds } from '../../support/seeds.ts'
import { useBuilds } from './released-builds.ts'
import { replayStoredPrograms } from './stored-programs.ts'

const PROGRAMS = 500

const builds = useBuilds()

test.for(searchSeeds(3))(
  'random programs that the last release has stored, also interrupted, replay with the same events or are refused, with seed %i',
  { timeout: INSTALL_MS },
  async (seed, context) => {
    const store = await builds.newStore('SQLite', context)
    const { finished, interrupted } = await replayStoredPrograms(builds, store, seeded(seed), PROGRAMS)
    expect(finished + interrupted).toBeGreaterThan(0.9 * PROGRAMS)
  },
)
