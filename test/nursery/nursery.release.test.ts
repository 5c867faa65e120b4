import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { describeForRelease } from './support/start-methods.ts'
import { nurserySuites } from './support/nursery-suites.ts'

expectNothingLeft()

describeForRelease(nurserySuites)
