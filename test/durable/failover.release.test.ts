// Each law on the route that bears on it most. failover.search.test.ts has all laws on all routes.
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { CORE_LAWS, describeFailover, LOST_COMMIT_LAWS, ROUTE_LAWS } from './failover-laws.ts'

expectNothingLeft()

describeFailover('PgBouncer', 2, CORE_LAWS)
describeFailover('a load balancer', 2, LOST_COMMIT_LAWS)
describeFailover('a URL with two hosts', 2, ROUTE_LAWS)
