import { drawScenario } from './draw.ts'
import { play } from './play.ts'
import { testPlays } from '../test-seeds.ts'

export function testSeeds(seeds: readonly number[]): void {
  const title = 'the work goes on, and two work at once only by default and with a warning'
  testPlays(seeds.map((seed) => [`${title}: seed ${seed}`, async () => await play(drawScenario(seed))]))
}
