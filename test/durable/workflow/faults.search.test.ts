import { test } from 'vitest'
import { deadline } from '../../support/headroom.ts'
import { whyNoPostgres } from '../../support/postgres.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { searchSeeds } from '../../support/seeds.ts'
import { treesInMesh, treesInProcesses } from './fault-laws.ts'

const folder = useRuntimeDir()
const options = { timeout: deadline(900_000) }
/** A frozen replica loses its runs after 30 s. */
const LONG_FREEZE_MS = 50_000

test.each(searchSeeds(8))(
  'random trees keep the laws on a store that loses commits, with seed %i',
  options,
  async (seed) => {
    await treesInMesh(seed, 3)
  },
)

test.skipIf(whyNoPostgres()).each(searchSeeds(4))(
  'random trees keep the laws in real processes, with seed %i',
  options,
  async (seed) => await treesInProcesses(folder.path, seed, 2, seed % 2 === 0 ? LONG_FREEZE_MS : 4_000),
)
