import { Condition } from '../../../node/async/condition.ts'
import type { Emitted } from '../../kind/run-state.ts'
import { encodeValue } from '../format/journal.ts'
import { toSend } from '../format/to-send.ts'

/** The emitted values that a replica keeps of one run, and their encoded size. @limit Internal, with MAX_EMITTED_BYTES */
const MAX_EMITTED_VALUES = 100_000
const MAX_EMITTED_BYTES = 8 * 1024 * 1024

/** An {@link Emitted} whose value is encoded. */
export type EncodedEmitted = Omit<Emitted, 'value'> & { readonly value: Uint8Array }

/** The last values that the steps of one run have emitted here. Each has a position, which only grows. */
export class Emissions {
  readonly changed = new Condition()
  /** Counts the run's driver and its followers. */
  references = 0
  followers = 0
  readonly #values = new Map<number, EncodedEmitted>()
  #first = 0
  #bytes = 0
  #attemptBegan = 0
  /** The running attempts that have emitted a value. */
  #emitting = 0

  /** Where a new follower begins. */
  get start(): number {
    return this.#attemptBegan
  }

  get end(): number {
    return this.#first + this.#values.size
  }

  /** Drops the values of earlier attempts if those attempts have all ended, and no follower is reading. */
  #beginAttempt(): void {
    this.#emitting += 1
    if (this.#emitting > 1) return
    this.#attemptBegan = this.end
    while (this.followers === 0 && this.#values.size > 0) this.#dropOldest()
  }

  /** @throws InvalidArgument or LimitExceeded if the value cannot be sent */
  add(emitted: Emitted): void {
    if (emitted.index === 0) this.#beginAttempt()
    const value = encodeValue(toSend(emitted.value, 'user'), 'an emitted value')
    this.#values.set(this.end, { ...emitted, value })
    this.#bytes += value.length
    while (this.#values.size > MAX_EMITTED_VALUES || this.#bytes > MAX_EMITTED_BYTES) this.#dropOldest()
    this.changed.notify()
  }

  /** Called at the end of each attempt that has emitted a value. */
  endAttempt(): void {
    this.#emitting -= 1
  }

  /** The oldest value that is kept from a position on, with the position after it. */
  next(position: number): readonly [EncodedEmitted, number] | undefined {
    const at = Math.max(position, this.#first)
    const value = this.#values.get(at)
    return value && [value, at + 1]
  }

  #dropOldest(): void {
    this.#bytes -= this.#values.get(this.#first)!.value.length
    this.#values.delete(this.#first)
    this.#first += 1
  }
}
