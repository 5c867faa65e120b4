import { searchSeeds } from '../../support/seeds.ts'
import { testSeeds } from './support/play.ts'

testSeeds(searchSeeds(4))
