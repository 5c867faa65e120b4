import { searchSeeds } from '../../support/seeds.ts'
import { testSeeds } from './support/test-seeds.ts'

testSeeds(searchSeeds(6))
