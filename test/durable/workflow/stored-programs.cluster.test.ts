import { expect, test } from 'vitest'
import { seeded } from '../../simulator/rng.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { fixedSeeds } from '../../support/seeds.ts'
import { useBuilds } from './released-builds.ts'
import { replayStoredPrograms } from './stored-programs.ts'

const PROGRAMS = 220
/** The seeds of 0.7.0 have a shield beside a race by hand: in an interrupted group, and without a step. */
const PLAYS = [
  ...fixedSeeds(1).map((seed) => ['0.6.0', seed] as const),
  ...[...fixedSeeds(1, 4_711), 282_167].map((seed) => ['0.7.0', seed] as const),
]

const builds = useBuilds()
expectNothingLeft()

test.for(PLAYS)(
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
