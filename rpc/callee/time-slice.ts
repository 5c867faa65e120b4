import type { BatchTime } from '../stats/stats.ts'

/**
 * Milliseconds per event-loop turn in which one lane may start calls. A running call is never interrupted.
 * @limit Internal
 */
export const MAX_TURN_MS = 4
/** Async calls started per turn: the initial limit, before their cost is measured, and the highest limit. */
const INITIAL_ASYNC_CALLS = 32
const MAX_ASYNC_CALLS = 512
/** Fast calls between clock reads. A read costs about 2 % of a call. */
const CALLS_PER_CLOCK_READ = 8
/** After this many milliseconds of a turn, the clock is read after every call. */
const QUICK_MS = 1

/** Milliseconds after its last call for which another lane counts as active. */
const ACTIVE_MS = 1

/** Tracks which lane started a call last, and when. */
export class LatestCalls {
  #lane: object | undefined
  #at = Number.NEGATIVE_INFINITY
  #othersAt = Number.NEGATIVE_INFINITY

  /** @param at on the clock of `performance.now()` */
  note(lane: object, at: number): void {
    if (lane !== this.#lane) {
      this.#lane = lane
      this.#othersAt = this.#at
    }
    this.#at = at
  }

  /** Returns when any other lane last started a call. */
  ofOthers(lane: object): number {
    return lane === this.#lane ? this.#othersAt : this.#at
  }
}

/**
 * Limits one lane's share of an event-loop turn, so that a batch of hundreds of calls does not delay other peers.
 *
 * A spent slice is renewed in the next turn. If other lanes are active, this lane first yields to them for the length
 * of a slice.
 *
 * Synchronous work is timed by the clock. Work after an `await` runs only once the whole batch has started, so async
 * calls are limited by count, based on the CPU time of the previous batch.
 */
export class TimeSlice {
  readonly #now: () => BatchTime
  readonly #latest: LatestCalls
  readonly #onNext: () => void
  readonly #onTurn = (): void => this.#endTurn()
  readonly #onAwaited = (): void => this.#measure()
  /** When the current slice started. */
  #since: number | undefined
  #spent = false
  #yielding = false
  /** This lane yields to active lanes until this time. */
  #yieldsUntil = 0
  #sinceClockRead = 0
  #perClockRead = CALLS_PER_CLOCK_READ
  /** Async calls started in this turn, and in the latest batch. */
  #asyncCalls = 0
  #batchSize = 0
  #last: BatchTime | undefined
  #maxAsyncCalls = INITIAL_ASYNC_CALLS

  /**
   * @param now returns the timestamp of the current batch
   * @param latest shared by all lanes of the actor
   * @param onNext called when a spent slice is renewed
   */
  constructor(now: () => BatchTime, latest: LatestCalls, onNext: () => void) {
    this.#now = now
    this.#latest = latest
    this.#onNext = onNext
  }

  /** Whether calls have to wait for the next turn. */
  get spent(): boolean {
    return this.#spent
  }

  /** Records that a call has started. */
  began(isAsync: boolean): void {
    const now = this.#now()
    this.#latest.note(this, now.at)
    if (isAsync) this.#count(now)
    if (++this.#sinceClockRead < this.#perClockRead) return
    this.#sinceClockRead = 0
    const since = this.#since ?? now.at
    const took = performance.now() - since
    this.#perClockRead = took < QUICK_MS ? CALLS_PER_CLOCK_READ : 1
    if (took < QUICK_MS) return
    this.#awaitTurn(since)
    if (took >= MAX_TURN_MS) this.#spent = true
  }

  #count(now: BatchTime): void {
    if (now !== this.#last) {
      this.#last = now
      this.#batchSize = 0
    }
    this.#batchSize += 1
    // A batch of one call needs no limit.
    if (this.#batchSize === 1) return
    if (this.#batchSize === 2) {
      this.#awaitTurn(now.at)
      queueMicrotask(this.#onAwaited)
    }
    if (++this.#asyncCalls >= this.#maxAsyncCalls) this.#spent = true
  }

  /**
   * Measures the batch's CPU time after its first `await`; `nextTick` runs once the microtasks have drained. Wall time
   * would include other processes' work and throttle the lane unfairly.
   */
  #measure(): void {
    const began = cpuMs()
    process.nextTick(() => {
      const fitting = Math.floor((this.#batchSize * MAX_TURN_MS) / (cpuMs() - began))
      this.#maxAsyncCalls = Math.max(1, Math.min(fitting, 2 * this.#maxAsyncCalls, MAX_ASYNC_CALLS))
    })
  }

  #awaitTurn(since: number): void {
    if (this.#since !== undefined) return
    this.#since = since
    setImmediate(this.#onTurn)
  }

  #endTurn(): void {
    this.#asyncCalls = 0
    if (!this.#spent) {
      this.#since = undefined
      return
    }
    const now = performance.now()
    let readUntil = now
    if (!this.#yielding) {
      const took = now - this.#since!
      // Many fast calls can spend a slice by count alone. No yield is needed then.
      this.#yieldsUntil = took < MAX_TURN_MS / 2 ? now : now + MAX_TURN_MS
      // Calls that other peers sent during this slice have not been read yet.
      readUntil = this.#since!
    }
    this.#yielding = now < this.#yieldsUntil && readUntil - this.#latest.ofOthers(this) < ACTIVE_MS
    if (this.#yielding) {
      setTimeout(this.#onTurn, ACTIVE_MS)
      return
    }
    this.#spent = false
    this.#since = now
    setImmediate(this.#onTurn)
    this.#onNext()
  }
}

/** CPU time used by this thread. */
function cpuMs(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1_000
}
