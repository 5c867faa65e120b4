import { fixedSeeds } from '../support/seeds.ts'
import { describeReleasedCore } from './released-core.ts'

describeReleasedCore(fixedSeeds(3))
