import { describe, expect, test } from 'vitest'
import { joinMesh } from '../../index.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { failAt } from './fixtures/failures.ts'
import { names, together } from './support/failures.ts'
import { describeForRelease } from './support/start-methods.ts'
import { failureSuites } from './support/failure-suites.ts'

expectNothingLeft()

describeForRelease(failureSuites)

describe('25 actors', () => {
  test('that fail at once after a delay: all 25 errors arrive', async () => {
    await using _mesh = await joinMesh({ name: 'root', logLevel: 'error' })
    let moment = 0
    const { errors } = await together((portal, i) => {
      moment ||= Date.now() + 900
      return portal.run(failAt, moment, names[i]!)
    })
    expect(errors).toEqual(names.toSorted())
  })
})
