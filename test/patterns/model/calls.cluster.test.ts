// Long: it plays a sample of the combinations, one after another.
import { fixedSeeds } from '../../support/seeds.ts'
import { describeCalls } from './support/describe-calls.ts'
import { type Combination, sampleCombinations } from './support/scenarios.ts'

const seed = fixedSeeds(1)[0]!
/** Faults that no other test of CI would show again. */
const ONCE_BROKEN: Combination[] = [
  { way: 'portal', value: 'streamed', event: 'cut link', moment: 'running' },
  { way: 'portal', value: 'small', event: 'drain', moment: 'argument in transit' },
]

describeCalls([...sampleCombinations(seed), ...ONCE_BROKEN], seed)
