import { availableParallelism } from 'node:os'
import { outsideScopes } from '../../../scopes/cancel-scope.ts'
import { isTuned } from '../../../system/process-tuning.ts'

/** Milliseconds to poll for a reply after a write. */
export const POLL_MS = 0.2
/** A gap of this many milliseconds between polls means that other work needs this CPU or process. */
export const DISTURBED_MS = 0.05
/** Initial writes without polling. During start-up, replies wait for real work and not for a CPU to wake. */
export const FIRST_WRITES = 100
/** Maximum backoff, in writes without polling. The backoff doubles each time polling finds no reply. */
export const MAX_WRITES_SKIPPED = 1_023
/** A read of this many bytes indicates a bulk transfer, and suspends polling for the next few writes. */
export const BULK_BYTES = 16 * 1024
export const WRITES_SKIPPED_IN_BULK = 16
/** Maximum consecutive polls, regardless of the clock. */
export const MAX_POLLS = 1_000

/** With one CPU, polling would keep the other process from replying. */
const hasSpareCpu = availableParallelism() > 1

/**
 * Keeps the event loop awake briefly after a write, as long as replies arrive that quickly.
 *
 * Waking a sleeping CPU at both ends takes two thirds of a local call. Polling gets the reply in a fifth of the time,
 * for about the CPU cost of sleeping and waking. It backs off when replies are slower or the CPU is contended.
 *
 * Modelled on Linux's `SO_BUSY_POLL` and the adaptive halt polling of its virtual machines.
 */
export class BusyPoll {
  readonly #enabled: boolean
  #polling = false
  #answered = false
  #polls = 0
  #polledAt = 0
  #until = 0
  /** Upcoming writes that skip polling. */
  #skipping = FIRST_WRITES
  #backoff = 0
  readonly #poll = (): void => {
    const now = performance.now()
    const disturbed = now - this.#polledAt >= DISTURBED_MS
    this.#polledAt = now
    if (!disturbed && !this.#answered && now < this.#until && ++this.#polls < MAX_POLLS) {
      setImmediate(this.#poll)
      return
    }
    this.#polling = false
    if (this.#answered) return
    this.#backoff = Math.min(2 * this.#backoff + 1, MAX_WRITES_SKIPPED)
    this.#skipping = this.#backoff
  }

  constructor(enabled = hasSpareCpu && isTuned('GREENROOM_BUSY_POLL')) {
    this.#enabled = enabled
  }

  /** Starts polling after a write, unless backing off. */
  wrote(): void {
    if (!this.#enabled) return
    if (this.#skipping > 0) {
      this.#skipping -= 1
      return
    }
    this.#answered = false
    this.#polls = 0
    this.#polledAt = performance.now()
    this.#until = this.#polledAt + POLL_MS
    if (this.#polling) return
    this.#polling = true
    // A chain of polls would otherwise keep the first call's scope alive.
    outsideScopes(() => setImmediate(this.#poll))
  }

  /** Records a read. */
  read(bytes: number): void {
    if (bytes >= BULK_BYTES) this.#skipping = WRITES_SKIPPED_IN_BULK
    if (!this.#polling || this.#answered) return
    const now = performance.now()
    if (now - this.#polledAt >= DISTURBED_MS) return
    this.#polledAt = now
    this.#answered = true
    this.#backoff >>= 1
  }
}
