// The plays of released.cluster.test.ts on the other database, and those with exports.
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { describeDepotOn } from './depot-plays.ts'
import { describeKitchenExports, describeKitchenOn } from './kitchen-plays.ts'
import { useBuilds } from './released-builds.ts'

const builds = useBuilds()
expectNothingLeft()

describeDepotOn('SQLite', builds)
describeKitchenOn('SQLite', builds)
describeKitchenExports(builds)
