import { fixedSeeds } from '../../support/seeds.ts'
import { describeModel } from './support/describe-model.ts'

describeModel({ bursts: fixedSeeds(3, 100), floods: fixedSeeds(1, 200), processes: fixedSeeds(1, 300) })
