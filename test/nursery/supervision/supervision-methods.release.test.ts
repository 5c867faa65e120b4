import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { describeForRelease } from '../support/start-methods.ts'
import { supervisionSuites } from './support/supervision-suites.ts'

expectNothingLeft()

describeForRelease(supervisionSuites)
