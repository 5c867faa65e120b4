import { expect, test } from 'vitest'
import { isFailedStart, leavingError } from '../../deploy/records/leaving.ts'
import { GreenroomError } from '../../node/errors/errors.ts'

test('a host that leaves refuses in the words that released builds send and read', () => {
  expect(leavingError()).toMatchObject({ code: 'DEPLOY_FAILED', message: 'it is leaving the mesh' })
})

test('only a release that does not start fails its rollout', () => {
  expect(isFailedStart(new GreenroomError('DEPLOY_FAILED', 'x'))).toBe(true)
  expect(isFailedStart(new GreenroomError('NOT_GRANTED', 'x'))).toBe(false)
  expect(isFailedStart(leavingError())).toBe(false)
})
