import { searchSeeds } from '../../support/seeds.ts'
import { describeModel } from './support/describe-model.ts'

describeModel({ bursts: searchSeeds(50), floods: searchSeeds(8), processes: searchSeeds(8) })
