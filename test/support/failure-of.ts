import { expect } from 'vitest'
import { within } from './within.ts'

/** Returns the promise's rejection. Fails the test if it resolves or times out. */
export async function failureOf(work: Promise<unknown>, ms = 10_000): Promise<unknown> {
  return await within(
    'the failure',
    work.then(
      () => expect.unreachable('it should have failed'),
      (error: unknown) => error,
    ),
    ms,
  )
}
