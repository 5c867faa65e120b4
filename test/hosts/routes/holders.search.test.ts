import { searchSeeds } from '../../support/seeds.ts'
import { testSeeds } from './support/holders/test-seeds.ts'

testSeeds(searchSeeds(6))
