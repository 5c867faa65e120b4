import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { CORE_LAWS, describeFailover, ROUTE_LAWS } from './failover-laws.ts'

expectNothingLeft()

describeFailover('PgBouncer', 2, CORE_LAWS)
describeFailover('a URL with two hosts', 2, ROUTE_LAWS)
