import { availableParallelism } from 'node:os'
import { outsideScopes } from '../../../scopes/cancel-scope.ts'
import { isTuned } from '../../../system/process-tuning.ts'

/** Milliseconds after a write for which an answer is looked for without going to sleep. */
export const POLL_MS = 0.2
/** Milliseconds between two looks from which on something else is at work here: on this processor, or in this process. */
export const DISTURBED_MS = 0.05
/** Writes of a new connection after which nothing is looked for: those of a start wait for work, not for a processor. */
export const FIRST_WRITES = 100
/** Writes after which nothing is looked for: twice as many each time that no answer came so soon, up to this. */
export const MAX_WRITES_PASSED = 1_023
/** Bytes of a read from which on a connection carries bulk, and writes after it for which nothing is looked for. */
export const BULK_BYTES = 16 * 1024
export const WRITES_PASSED_IN_BULK = 16
/** Looks in a row, whatever the clock says. */
export const MAX_LOOKS = 1_000

/** With one processor the other process needs it to answer. */
const hasSpareCpu = availableParallelism() > 1

/**
 * Keeps the event loop awake for a moment after a write, as long as answers come that soon.
 *
 * A processor that sleeps until an answer arrives takes longer to wake than the answer took: two thirds of a call on one
 * machine are that, at both ends. Who looks for it instead has it in a fifth of the time, for about as much of the
 * processor as falling asleep and waking cost. Where answers take longer, or somebody else needs the processor, the next
 * writes go without it, more of them each time.
 *
 * After the busy polling of network sockets (Linux, `SO_BUSY_POLL`), and the adaptive halt polling of its virtual machines.
 */
export class BusyPoll {
  readonly #enabled: boolean
  #polling = false
  #answered = false
  #looks = 0
  #lookedAt = 0
  #until = 0
  /** Writes that go without: of the next ones, and after the next failure. */
  #passing = FIRST_WRITES
  #penalty = 0
  readonly #look = (): void => {
    const now = performance.now()
    const disturbed = now - this.#lookedAt >= DISTURBED_MS
    this.#lookedAt = now
    if (!disturbed && !this.#answered && now < this.#until && ++this.#looks < MAX_LOOKS) {
      setImmediate(this.#look)
      return
    }
    this.#polling = false
    if (!this.#answered) this.#passing = this.#penalty = Math.min(2 * this.#penalty + 1, MAX_WRITES_PASSED)
  }

  constructor(enabled = hasSpareCpu && isTuned('GREENROOM_BUSY_POLL')) {
    this.#enabled = enabled
  }

  /** Something was written whose answer may come soon. */
  wrote(): void {
    if (!this.#enabled) return
    if (this.#passing > 0) {
      this.#passing -= 1
      return
    }
    this.#answered = false
    this.#looks = 0
    this.#lookedAt = performance.now()
    this.#until = this.#lookedAt + POLL_MS
    if (this.#polling) return
    this.#polling = true
    // what is looked for belongs to no call: a chain of looks would keep the scope of the first one
    outsideScopes(() => setImmediate(this.#look))
  }

  /** So many bytes have arrived. */
  read(bytes: number): void {
    if (bytes >= BULK_BYTES) this.#passing = WRITES_PASSED_IN_BULK
    if (!this.#polling || this.#answered) return
    const now = performance.now()
    if (now - this.#lookedAt >= DISTURBED_MS) return
    this.#lookedAt = now
    this.#answered = true
    this.#penalty >>= 1
  }
}
