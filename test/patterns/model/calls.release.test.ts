import { describe, test } from 'vitest'
import { whyNoNetwork } from '../../hosts/support/network.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { expectLawsHold } from './support/play.ts'
import { allCombinations, drawScenario, modelSeed, titleOf } from './support/scenarios.ts'

const reason = whyNoNetwork()
const seed = modelSeed()

describe.skipIf(reason !== undefined)(`a call ends as documented, seed ${seed}${reason ? `: ${reason}` : ''}`, () => {
  expectNothingLeft()
  test.for(allCombinations().map((one) => [titleOf(one), one] as const))('%s', ([, one], { skip }) =>
    expectLawsHold(drawScenario(one, seed), skip),
  )
})
