import { searchSeeds } from '../support/seeds.ts'
import { describeReleasedCore } from './released-core.ts'

describeReleasedCore(searchSeeds(40))
