import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { joinMesh, openNursery } from '../../index.ts'
import { CANCEL_GRACE_MS } from '../../nursery/nursery-options.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { failureOf } from '../support/failure-of.ts'
import { deadline } from '../support/headroom.ts'
import { getStuckBelow } from './fixtures/failures.ts'
import { errorsOf } from './support/failures.ts'
import { describeForCi } from './support/start-methods.ts'
import { failureSuites } from './support/failure-suites.ts'

expectNothingLeft()

describeForCi(failureSuites)

describe('failures at odd moments', () => {
  test('a failure in the root kills a blocked grandchild within two grace periods', async () => {
    await using _mesh = await joinMesh({ name: 'root', logLevel: 'error' })
    const folder = mkdtempSync(join(tmpdir(), 'greenroom-stuck-'))
    const file = join(folder, 'stuck')
    let failedAt = 0
    try {
      const error = await failureOf(
        openNursery(async (nursery) => {
          await nursery.runInActor('child', getStuckBelow, file)
          await eventually('the grandchild is stuck', () => existsSync(file))
          failedAt = performance.now()
          throw new RangeError('block')
        }),
      )
      expect(performance.now() - failedAt).toBeLessThan(deadline(2 * CANCEL_GRACE_MS))
      expect(errorsOf(error)).toEqual(['block'])
    } finally {
      rmSync(folder, { recursive: true })
    }
  })
})
