import { expect } from 'vitest'
import { RemoteActorError } from '../../../../index.ts'
import { failureOf } from '../../../support/failure-of.ts'
import { within } from '../../../support/within.ts'

export const RAISED_THERE = 'fixtures/failing.ts'

export async function remoteError(call: Promise<unknown>): Promise<RemoteActorError> {
  const error = await failureOf(within('the call', call))
  expect(error).toBeInstanceOf(RemoteActorError)
  return error as RemoteActorError
}
