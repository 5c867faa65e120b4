// Long: each seed starts up to eight hosts, and waits for calls to go around a broken link.
import { fixedSeeds } from '../../support/seeds.ts'
import { testSeeds } from './support/test-seeds.ts'

// One of three consecutive seeds has a pair without a route.
testSeeds(fixedSeeds(2, 2))
