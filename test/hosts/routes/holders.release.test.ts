// Alone: each seed runs up to six hosts, and measures handovers. A seed takes about two minutes.
import { fixedSeeds } from '../../support/seeds.ts'
import { testSeeds } from './support/holders/test-seeds.ts'

// Three consecutive seeds have all modes.
testSeeds(fixedSeeds(3, 9))
