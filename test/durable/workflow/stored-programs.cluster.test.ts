import { expect, test } from 'vitest'
import { seeded } from '../../simulator/rng.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { fixedSeeds } from '../../support/seeds.ts'
import { useBuilds } from './released-builds.ts'
import { replayStoredPrograms } from './stored-programs.ts'

const PROGRAMS = 220

const builds = useBuilds()
expectNothingLeft()

test.for(fixedSeeds(1))(
  'random programs that the last release has stored, also interrupted, replay with the same events, with seed %i',
  { timeout: INSTALL_MS },
  async (seed, context) => {
    const store = await builds.newStore('SQLite', context)
    const { finished, interrupted, refused } = await replayStoredPrograms(builds, store, seeded(seed), PROGRAMS)
    expect(finished).toBeGreaterThan(PROGRAMS / 3)
    expect(interrupted).toBeGreaterThan(PROGRAMS / 5)
    expect(refused).toEqual([])
  },
)
