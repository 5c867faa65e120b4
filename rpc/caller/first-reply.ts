import { InvalidArgument } from '../../node/errors/errors.ts'
import type { KnownFunction } from '../functions/exposed.ts'

/**
 * The outcome of a call whose function may turn out to return a stream without being an `async function*`: types do not
 * tell the two apart, so a `for await` loop over this promise compiles. The loop raises what the call does.
 *
 * Once the function has given a value, its calls need none of this.
 */
export function firstAnswer(exposed: KnownFunction, outcome: Promise<unknown>): Promise<unknown> {
  const answer = outcome.then((value) => {
    exposed.givesValues = true
    return value
  })
  // oxlint-disable-next-line require-yield
  const iterate = async function* (): AsyncGenerator<never> {
    await answer
    throw new InvalidArgument(`${exposed.id} gives one value and no stream: await the call`)
  }
  return Object.defineProperty(answer, Symbol.asyncIterator, { value: iterate })
}
