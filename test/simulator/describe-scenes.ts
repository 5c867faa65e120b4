import { describe, expect, test } from 'vitest'
import { rollMutations } from './mutants/roll-mutations.ts'
import { PAUSE_SCENES, pauseOf } from './pause-scenes.ts'

/** Defines a test of every scripted scene, for each seed. */
export function describeScenes(seeds: readonly number[]): void {
  describe.each(seeds)('seed %i', (seed) => {
    test.each(PAUSE_SCENES)('the work pauses for at most $withinMs ms: $what', (scene) => {
      expect(pauseOf(scene, seed)).toBeLessThanOrEqual(scene.withinMs)
    })

    // Some rules share a scene.
    test.each([...new Map(rollMutations.map((one) => [one.scenario, one])).values()])(
      'no law breaks in the scene of the rule: $rule',
      ({ scenario }) => {
        expect(scenario!(seed, undefined)).toBeUndefined()
      },
    )
  })
}
