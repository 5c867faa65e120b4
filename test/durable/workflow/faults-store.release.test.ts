// Long: each fault lasts for about a minute.
import { describe, expect, test } from 'vitest'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { fixedSeeds } from '../../support/seeds.ts'
import { treesInProcesses, whyNotPlayable } from './fault-laws.ts'

const folder = useRuntimeDir()

describe.each(['a failover', 'a full disk', 'a wrong clock', 'a jump of a clock'] as const)(
  'under %s',
  { timeout: deadline(240_000) },
  (fault) => {
    test.skipIf(whyNotPlayable([fault])).each(fixedSeeds(1))(
      'random trees keep the laws, with seed %i',
      async (seed) => {
        expect(await treesInProcesses(folder.path, { seed, faults: [fault] })).toEqual({})
      },
    )
  },
)
