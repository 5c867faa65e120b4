import { expect, test } from 'vitest'
import { seeded } from '../../simulator/rng.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { searchSeeds } from '../../support/seeds.ts'
import { treesInMesh, treesInProcesses, whyNotPlayable } from './fault-laws.ts'
import { bundledPlay, compareWithPlainCode } from './plain-code.ts'
import { type Fault, FAULTS } from './tree-faults.ts'

const folder = useRuntimeDir()
const options = { timeout: deadline(900_000) }
const ALL_FAULTS = Object.keys(FAULTS) as Fault[]

test.each(searchSeeds(8))(
  'random trees keep the laws on a store that loses commits, with seed %i',
  options,
  async (seed) => {
    expect(await treesInMesh(seed, 3)).toEqual({})
  },
)

test.skipIf(whyNotPlayable(ALL_FAULTS)).each(searchSeeds(2))(
  'random trees keep the laws under all faults of real processes, with seed %i',
  options,
  async (seed) => {
    expect(await treesInProcesses(folder.path, { seed, faults: ALL_FAULTS, load: 'heavy' })).toEqual({})
  },
)

test.each(searchSeeds(2))(
  'a failure that stops plain code stops a run within one wave, with seed %i',
  options,
  async (seed) => {
    expect(await compareWithPlainCode(seeded(seed), 500)).toBeGreaterThan(10)
  },
)

test.each(searchSeeds(1))('a minified bundle agrees with plain code too, with seed %i', options, async (seed) => {
  expect(await compareWithPlainCode(seeded(seed), 500, await bundledPlay(folder.path))).toBeGreaterThan(10)
})
