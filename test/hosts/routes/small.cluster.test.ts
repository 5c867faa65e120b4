import { SMALL_NETWORK } from './support/small-network.ts'
import { testScenarios } from './support/test-seeds.ts'

testScenarios([['two programs that cannot be dialled talk through their host, and share its names', SMALL_NETWORK]])
