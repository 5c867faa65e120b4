import { expect, test } from 'vitest'
import { isFailedStart, leavingError } from '../../deploy/records/leaving.ts'
import { GreenroomError } from '../../node/errors/errors.ts'

test('a host that leaves refuses with a reason, and in the words that the last release reads', () => {
  expect(leavingError()).toMatchObject({ code: 'DEPLOY_FAILED', reason: 'leaving', message: 'it is leaving the mesh' })
})

test('only a release that does not start fails its rollout', () => {
  expect(isFailedStart(new GreenroomError('DEPLOY_FAILED', 'x'))).toBe(true)
  expect(isFailedStart(new GreenroomError('NOT_GRANTED', 'x'))).toBe(false)
  expect(isFailedStart(leavingError())).toBe(false)
  expect(isFailedStart(new GreenroomError('DEPLOY_FAILED', 'it is leaving the mesh'))).toBe(false)
})
