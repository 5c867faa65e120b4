import { InvalidArgument } from '../../node/errors/errors.ts'
import type { KnownFunction } from '../functions/exposed.ts'

/**
 * Makes a call's promise fail clearly in a `for await` loop.
 *
 * A plain function that returns an async iterator has the same type as an `async function*`, so such a loop compiles.
 * It then throws the call's error. The wrapper is skipped once the function has returned a value.
 */
export function firstAnswer(exposed: KnownFunction, outcome: Promise<unknown>): Promise<unknown> {
  const answer = outcome.then((value) => {
    exposed.givesValues = true
    return value
  })
  // oxlint-disable-next-line require-yield
  const iterate = async function* (): AsyncGenerator<never> {
    await answer
    throw new InvalidArgument(`${exposed.id} returns a value, not a stream: await the call`)
  }
  return Object.defineProperty(answer, Symbol.asyncIterator, { value: iterate })
}
