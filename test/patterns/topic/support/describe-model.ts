import { describe, test } from 'vitest'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { deadline } from '../../../support/headroom.ts'
import { useRuntimeDir } from '../../../support/runtime-dir.ts'
import { checkTopicLaw } from './model.ts'
import { openMeshWorld, openProcessWorld } from './worlds.ts'

/** Defines a test for each seed of each size of the model. */
export function describeModel(seeds: Record<'bursts' | 'floods' | 'processes', readonly number[]>): void {
  useRuntimeDir()
  expectNothingLeft()

  describe('a subscriber receives or counts each message, once and in order', { timeout: deadline(120_000) }, () => {
    test.each(seeds.bursts)('in a test mesh, with small bursts (seed %i)', async (seed) => {
      await checkTopicLaw(seed, openMeshWorld, { steps: 40, topics: 50, burstBytes: 300_000 })
    })

    test.each(seeds.floods)('in a test mesh, with floods (seed %i)', async (seed) => {
      await checkTopicLaw(seed, openMeshWorld, { steps: 30, topics: 2_000, burstBytes: 24_000_000 })
    })

    test.each(seeds.processes)('in real processes (seed %i)', async (seed) => {
      await checkTopicLaw(seed, openProcessWorld, { steps: 30, topics: 2_000, burstBytes: 24_000_000 })
    })
  })
}
