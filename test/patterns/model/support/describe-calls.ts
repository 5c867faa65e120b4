import { describe, test } from 'vitest'
import { whyNoNetwork } from '../../../hosts/support/network.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { expectLawsHold } from './play.ts'
import { type Combination, drawScenario, titleOf } from './scenarios.ts'

/** Defines a test for each combination, with the details that the seed draws for it. */
export function describeCalls(combinations: readonly Combination[], seed: number): void {
  const reason = whyNoNetwork()
  describe.skipIf(reason !== undefined)(`a call ends as documented, seed ${seed}${reason ? `: ${reason}` : ''}`, () => {
    expectNothingLeft()
    test.for(combinations.map((one) => [titleOf(one), one] as const))('%s', ([, one], { skip }) =>
      expectLawsHold(drawScenario(one, seed), skip),
    )
  })
}
