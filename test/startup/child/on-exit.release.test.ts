import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { describeForRelease } from '../../nursery/support/start-methods.ts'
import { onExitSuites } from './support/on-exit-suites.ts'

expectNothingLeft()

describeForRelease(onExitSuites)
