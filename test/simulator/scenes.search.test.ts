import { searchSeeds } from '../support/seeds.ts'
import { describeScenes } from './describe-scenes.ts'

describeScenes(searchSeeds(40))
