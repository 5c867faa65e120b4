// The calls of `once` in one attempt. A step has one stored result, because a count of calls could not tell a second write
// from a repeat of the first after a rollback.
import { InvalidArgument } from '../../../node/errors/errors.ts'
import type * as Once from './run-once.ts'
import { ONCE_NAME } from '../../store/inbox.ts'

let loaded: typeof Once | undefined

export class StepOnce {
  readonly #attempt: Once.OnceAttempt
  /** The last call that has returned, with the text of its function. */
  #last: (Once.OnceOutcome & { readonly source: string }) | undefined
  #isRunning = false
  #misuse: InvalidArgument | undefined

  /** @param records the pages that the step's success deletes */
  constructor(attempt: Once.OnceAttempt, records: string[]) {
    this.#attempt = attempt
    records.push(ONCE_NAME + attempt.id)
  }

  async call(transaction: unknown, fn: () => unknown): Promise<unknown> {
    if (typeof fn !== 'function') this.#refuse('has given once no function: write once(tx, () => tx.insert(…))')
    if (this.#isRunning) this.#refuseSecondCall()
    this.#isRunning = true
    try {
      loaded ??= await import('./run-once.ts')
      const [last, source] = [this.#last, String(fn)]
      // A repeat of the same function may wait, because the server may not have noticed a lost connection yet.
      const earlier = last?.source === source ? undefined : last?.transactionId
      const outcome = await loaded.runOnce(this.#attempt, transaction, fn, earlier)
      if (outcome === undefined || (outcome.wasStored && last !== undefined)) this.#refuseSecondCall()
      this.#last = { ...outcome, source }
      return outcome.value
    } finally {
      this.#isRunning = false
    }
  }

  /**
   * Throws if `once` was misused. It runs after the step's function, so that no `catch` there hides a skipped write.
   * @throws InvalidArgument
   */
  async checkUse(): Promise<void> {
    if (this.#misuse !== undefined) throw this.#misuse
    if (this.#isRunning) this.#refuse('has returned before its once: await it')
    // PostgreSQL answers the commit of a failed transaction with a rollback, and no error.
    if (this.#last?.wasStored === false && !(await loaded!.isCommitted(this.#attempt)))
      this.#refuse(
        'has returned although the transaction of its once has not committed: await the commit, and catch errors of SQL outside the step',
      )
  }

  #refuseSecondCall(): never {
    this.#refuse('has called once twice: put all its writes into one function, or give each a step of its own')
  }

  #refuse(text: string): never {
    this.#misuse = new InvalidArgument(`the step '${this.#attempt.name}' ${text}`)
    throw this.#misuse
  }
}
