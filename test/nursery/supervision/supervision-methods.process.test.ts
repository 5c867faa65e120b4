import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { describeForCi } from '../support/start-methods.ts'
import { supervisionSuites } from './support/supervision-suites.ts'

expectNothingLeft()

describeForCi(supervisionSuites)
