import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { describeForCi } from './support/start-methods.ts'
import { nurserySuites } from './support/nursery-suites.ts'

expectNothingLeft()

describeForCi(nurserySuites)
