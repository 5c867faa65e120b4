import { expect, test } from 'vitest'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { deadline } from '../../../support/headroom.ts'
import { drawScenario } from './draw.ts'
import type { Scenario } from './layout.ts'
import { play, type Result, SCENARIO_MS, whyNoScenario } from './play.ts'

export function testSeeds(seeds: readonly number[]): void {
  const title = 'pairs with a route talk, others are told, and a name has one holder'
  testScenarios(seeds.map((seed) => [`${title}: seed ${seed}`, drawScenario(seed)]))
}

export function testScenarios(scenarios: readonly (readonly [title: string, scenario: Scenario])[]): void {
  testPlays(scenarios.map(([title, scenario]) => [title, async () => await play(scenario)]))
}

/** `GREENROOM_SHOW_ROUTES=1` prints the report of a scenario that passes, too. */
export function testPlays(plays: readonly (readonly [title: string, playOne: () => Promise<Result>])[]): void {
  const skipped = whyNoScenario() !== undefined
  expectNothingLeft(10_000)
  for (const [title, playOne] of plays)
    test.skipIf(skipped)(`${title} (needs root and nftables)`, { timeout: deadline(SCENARIO_MS) }, async () => {
      const { faults, report } = await playOne()
      if (faults.length > 0 || process.env['GREENROOM_SHOW_ROUTES'] === '1')
        console.log([title, report, ...faults].join('\n'))
      expect(faults.slice(0, 20)).toEqual([])
    })
}
