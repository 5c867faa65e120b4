import { setTimeout as delay } from 'node:timers/promises'
import { inspect } from 'node:util'
import { isError } from '../node/errors/is-error.ts'
import { type Milliseconds, toMs } from '../node/scopes/times.ts'

const POLL_MS = 10

/**
 * Polls a condition until it holds, and returns its value. Use it for effects that take time, such as gossip.
 *
 * @param what describes the condition in the error message
 * @param condition holds when it returns a truthy value. Falsy values and errors mean "not yet".
 * @param timeout in milliseconds; default 5,000
 * @throws Error on timeout, with the condition's last value or error
 * @example
 * ```ts
 * await eventually('gretchen is gone', async () => (await findActor('gretchen')) === undefined)
 * ```
 */
export async function eventually<T>(
  what: string,
  condition: () => T | Promise<T>,
  timeout: Milliseconds = 5_000,
): Promise<T> {
  const ms = toMs(timeout, 'eventually')
  const end = performance.now() + ms
  for (;;) {
    let last: string
    let cause: unknown
    try {
      const value = await condition()
      if (value) return value
      last = `was ${inspect(value)}`
    } catch (error) {
      cause = error
      last = `threw ${isError(error) ? error.message : inspect(error)}`
    }
    if (performance.now() > end) throw new Error(`${what}: timed out after ${ms} ms; the condition ${last}`, { cause })
    await delay(POLL_MS)
  }
}
