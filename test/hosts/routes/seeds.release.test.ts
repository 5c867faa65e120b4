// Alone: each seed runs up to eight hosts. A busy neighbour stalls their roots until one is declared dead.
import { fixedSeeds } from '../../support/seeds.ts'
import { testSeeds } from './support/test-seeds.ts'

// One of three consecutive seeds has a pair without a route.
testSeeds(fixedSeeds(2, 2))
