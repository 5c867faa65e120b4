// Long: it plays each pair of choices.
import { fixedSeeds } from '../../support/seeds.ts'
import { describeCalls } from './support/describe-calls.ts'
import { pairwiseCombinations } from './support/scenarios.ts'

describeCalls(pairwiseCombinations(), fixedSeeds(1)[0]!)
