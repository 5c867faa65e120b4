// Long: it plays each pair of choices.
import { fixedSeeds } from '../../support/seeds.ts'
import { describeCalls } from './support/describe-calls.ts'
import { pairwiseCombinations } from './support/scenarios.ts'

describeCalls(pairwiseCombinations(), fixedSeeds(1)[0]!)

// A search has found these two calls of a guest, which come too late for an actor's drain.
describeCalls(
  [
    { way: 'guest', value: 'large', event: 'drain', moment: 'argument in transit' },
    { way: 'guest', value: 'streamed', event: 'drain', moment: 'argument in transit' },
  ],
  467_674,
)

// Here the gateway's root drains, and has all replicas of the guest's service.
describeCalls([{ way: 'guest', value: 'small', event: 'drain', moment: 'argument in transit' }], 887_714)
