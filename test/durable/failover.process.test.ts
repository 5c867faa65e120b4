import { describe } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { whyNoPostgres } from '../support/postgres.ts'
import { failoverLaws } from './failover-laws.ts'

const reason = whyNoPostgres()

describe.skipIf(reason !== undefined)(
  `a failover behind a load balancer${reason === undefined ? '' : `: ${reason}`}`,
  () => {
    expectNothingLeft()
    failoverLaws('a load balancer')
  },
)
