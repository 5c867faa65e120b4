// Long: each fault outlasts a lease.
import { fixedSeeds } from '../../support/seeds.ts'
import { testSeeds } from './support/play.ts'

testSeeds(fixedSeeds(2))
