import { searchSeeds } from '../../support/seeds.ts'
import { describeCalls } from './support/describe-calls.ts'
import { allCombinations } from './support/scenarios.ts'

describeCalls(allCombinations(), searchSeeds(1)[0]!)
