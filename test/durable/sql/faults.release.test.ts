import { expect, test } from 'vitest'
import { deadline } from '../../support/headroom.ts'
import { whyNoPostgres } from '../../support/postgres.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { fixedSeeds } from '../../support/seeds.ts'
import { importUnderFaults } from './fault-laws.ts'

useRuntimeDir()

test.skipIf(whyNoPostgres()).each(fixedSeeds(1))(
  'each committed row has one run and each insert happens once, despite kills and crashes, with seed %i',
  { timeout: deadline(600_000) },
  async (seed) => {
    expect(await importUnderFaults(seed, 2)).toEqual({})
  },
)
