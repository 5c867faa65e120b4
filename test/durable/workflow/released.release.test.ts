// The plays of released.cluster.test.ts on the other database, and those with exports.
import { beforeEach } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { describeDepotOn } from './depot-plays.ts'
import { describeKitchenExports, describeKitchenOn } from './kitchen-plays.ts'
import { useBuilds } from './released-builds.ts'
import { withoutAudits } from './support.ts'

const builds = useBuilds()
expectNothingLeft()
beforeEach(withoutAudits)

describeDepotOn('SQLite', builds)
describeKitchenOn('SQLite', builds)
describeKitchenExports(builds)
