import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { CORE_LAWS, describeFailover } from './failover-laws.ts'

expectNothingLeft()

describeFailover('a load balancer', 1, CORE_LAWS)
