// Each law runs on the route that bears on it most. failover.search.test.ts has all laws on all routes.
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { describeFailover, LOST_COMMIT_LAWS } from './failover-laws.ts'

expectNothingLeft()

describeFailover('a load balancer', 2, LOST_COMMIT_LAWS)
