// The calls of `once` in one attempt. A step has one stored result, because a count of calls could not tell a second write
// from a repeat of the first after a rollback.
import { InvalidArgument } from '../../../node/errors/errors.ts'
import type * as Once from './run-once.ts'
import { ONCE_NAME } from '../../store/inbox.ts'

let loaded: typeof Once | undefined

export class StepOnce {
  readonly #attempt: Once.OnceAttempt
  /** The text of the first call's function. */
  #source: string | undefined
  #isRunning = false
  #hasReturned = false
  #misuse: InvalidArgument | undefined

  /** @param records the pages that the step's success deletes */
  constructor(attempt: Once.OnceAttempt, records: string[]) {
    this.#attempt = attempt
    records.push(ONCE_NAME + attempt.id)
  }

  async call(transaction: unknown, fn: () => unknown): Promise<unknown> {
    if (typeof fn !== 'function') this.#refuse('has given once no function: write once(tx, () => tx.insert(…))')
    this.#source ??= String(fn)
    if (this.#isRunning || this.#source !== String(fn)) this.#refuseSecondCall()
    this.#isRunning = true
    try {
      loaded ??= await import('./run-once.ts')
      const { value, wasStored } = await loaded.runOnce(this.#attempt, transaction, fn)
      if (wasStored && this.#hasReturned) this.#refuseSecondCall()
      this.#hasReturned = true
      return value
    } finally {
      this.#isRunning = false
    }
  }

  /** Call it when the step has returned, so that no `catch` hides a write that was left out. @throws InvalidArgument */
  checkUse(): void {
    if (this.#misuse !== undefined) throw this.#misuse
    if (this.#isRunning) this.#refuse('has returned before its once: await it')
  }

  #refuseSecondCall(): never {
    this.#refuse('has called once twice: put all its writes into one function, or give each a step of its own')
  }

  #refuse(text: string): never {
    this.#misuse = new InvalidArgument(`the step '${this.#attempt.name}' ${text}`)
    throw this.#misuse
  }
}
