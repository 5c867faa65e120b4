// Alone: each seed runs up to ten programs, and measures handovers. A seed takes about four minutes.
import { fixedSeeds } from '../../support/seeds.ts'
import { testOnlyPod, testSeeds } from './support/holders/test-seeds.ts'

// The first three have no option, in each layout. The others have `replicas` and declared electors.
testSeeds(fixedSeeds(5, 15))
testOnlyPod()
