import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { CORE_LAWS, describeFailover, LOST_COMMIT_LAWS, ROUTE_LAWS } from './failover-laws.ts'

expectNothingLeft()

for (const route of ['a load balancer', 'PgBouncer', 'a URL with two hosts'] as const)
  describeFailover(route, 2, { ...CORE_LAWS, ...LOST_COMMIT_LAWS, ...ROUTE_LAWS })
