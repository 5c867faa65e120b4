import { expect, test } from 'vitest'
import { seeded } from '../../simulator/rng.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { releasesSince } from '../../support/released.ts'
import { fixedSeeds } from '../../support/seeds.ts'
import { useBuilds } from './released-builds.ts'
import { replayStoredPrograms } from './stored-programs.ts'

const PROGRAMS = 200
/** With this seed, 0.7.0 is killed while it takes a join by hand, with a shield in it, for a race. */
const FIRST_SEED = 4_711

const builds = useBuilds()
expectNothingLeft()

test.for(
  releasesSince('0.6.0').flatMap((release) => fixedSeeds(1, FIRST_SEED).map((seed) => [release, seed] as const)),
)(
  'random programs that %s has stored, also interrupted, replay with the same events, with seed %i',
  { timeout: INSTALL_MS },
  async ([release, seed], context) => {
    const store = await builds.newStore('SQLite', context)
    const { finished, interrupted, refused } = await replayStoredPrograms(
      builds,
      store,
      release,
      seeded(seed),
      PROGRAMS,
    )
    expect(finished).toBeGreaterThan(PROGRAMS / 3)
    expect(interrupted).toBeGreaterThan(PROGRAMS / 5)
    expect(refused).toEqual([])
  },
)
