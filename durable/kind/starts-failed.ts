import { describeError, GreenroomError } from '../../node/errors/errors.ts'

/**
 * A start of `startMany` failed, while others may have succeeded. `cause` is that start's error. Code `STARTS_FAILED`.
 *
 * @example
 * ```ts
 * try {
 *   await mail.startMany(starts)
 * } catch (error) {
 *   if (!(error instanceof StartsFailed)) throw error
 *   console.log('to repeat:', starts.filter((_, index) => error.started[index] === undefined))
 * }
 * ```
 */
export class StartsFailed extends GreenroomError {
  /** The position of the first start that failed, from 0. */
  readonly index: number
  /** The result of each start in the list. It is `undefined` if the start was not sent, or failed. One that timed out may still have committed. */
  readonly started: readonly (boolean | undefined)[]

  constructor(workflow: string, index: number, started: readonly (boolean | undefined)[], cause: unknown) {
    const stored = started.filter((result) => result !== undefined).length
    const message =
      `only ${stored} of ${started.length} starts of '${workflow}' are confirmed (see 'started', and repeat the others), ` +
      `because the one at index ${index} failed: ${describeError(cause)}`
    super('STARTS_FAILED', message, { cause })
    this.index = index
    this.started = started
  }
}
