import { describe, test } from 'vitest'
import { whyNoNetwork } from '../../hosts/support/network.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { expectLawsHold } from './support/play.ts'
import { type Combination, drawScenario, modelSeed, sampleCombinations, titleOf } from './support/scenarios.ts'

const reason = whyNoNetwork()
const seed = modelSeed()
/** Faults that no other test of CI would show again. */
const ONCE_BROKEN: Combination[] = [
  { way: 'portal', value: 'streamed', event: 'cut link', moment: 'running' },
  { way: 'portal', value: 'small', event: 'drain', moment: 'argument in transit' },
]

describe.skipIf(reason !== undefined)(`a call ends as documented, seed ${seed}${reason ? `: ${reason}` : ''}`, () => {
  expectNothingLeft()
  test.for([...sampleCombinations(seed), ...ONCE_BROKEN].map((one) => [titleOf(one), one] as const))(
    '%s',
    ([, one], { skip }) => expectLawsHold(drawScenario(one, seed), skip),
  )
})
