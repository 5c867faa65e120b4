import { expect, test } from 'vitest'
import { seeded } from '../../simulator/rng.ts'
import { deadline } from '../../support/headroom.ts'
import { whyNoPostgres } from '../../support/postgres.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { fixedSeeds } from '../../support/seeds.ts'
import { treesInMesh, treesInProcesses } from './fault-laws.ts'
import { bundledPlay, compareWithPlainCode } from './plain-code.ts'

const folder = useRuntimeDir()
const options = { timeout: deadline(240_000) }

test.each(fixedSeeds(1))(
  'random trees keep the laws on a store that loses commits, with seed %i',
  options,
  async (seed) => {
    expect(await treesInMesh(seed, 1)).toEqual({})
  },
)

test.skipIf(whyNoPostgres()).each(fixedSeeds(1))(
  'random trees keep the laws under kills, freezes, drains, deploys and crashes of the store, with seed %i',
  options,
  async (seed) => {
    const faults = ['a kill', 'a short freeze', 'a deploy', 'a crash of the store'] as const
    expect(await treesInProcesses(folder.path, { seed, faults, load: 'heavy' })).toEqual({})
  },
)

test.each(fixedSeeds(1))(
  'a failure that stops plain code stops a run within one wave, with seed %i',
  options,
  async (seed) => {
    expect(await compareWithPlainCode(seeded(seed), 60)).toBeGreaterThan(10)
  },
)

test.each(fixedSeeds(1))('a minified bundle agrees with plain code too, with seed %i', options, async (seed) => {
  expect(await compareWithPlainCode(seeded(seed), 60, await bundledPlay(folder.path))).toBeGreaterThan(10)
})
