import { drawScenario, type Scenario } from './draw.ts'
import { play } from './play.ts'
import { testPlays } from '../test-seeds.ts'

/** A pod whose successor has started hands all work over, also if DNS does not list that one yet. */
export function testOnlyPod(): void {
  const scenario: Scenario = {
    mode: 'default',
    layout: 'pods',
    sites: [{ name: 'pod', hasPort: true, isEmbedded: true, cleanUpMs: 200 }],
    steps: [
      { type: 'surge', pace: 'in turn', name: 'right' },
      { type: 'surge', pace: 'in turn', name: 'late' },
    ],
  }
  testPlays([['the only pod is replaced without a pause', async () => await play(scenario)]])
}

export function testSeeds(seeds: readonly number[]): void {
  const title = 'a name has one holder and rising tokens, and the work goes on'
  testPlays(seeds.map((seed) => [`${title}: seed ${seed}`, async () => await play(drawScenario(seed))]))
}
