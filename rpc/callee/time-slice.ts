import type { Moment } from '../stats/stats.ts'
import { threadCpuUsage } from '../../node/system/node-compat.ts'

/**
 * Milliseconds of a turn of the event loop in which calls of one lane begin; those that are left begin in later turns. One
 * call that takes longer by itself is not cut short.
 */
export const MAX_TURN_MS = 4
/** Calls that go on after an `await` which begin in one turn, while it is not known how long they take, and at most. */
const FIRST_WAITING = 32
const MAX_WAITING = 512
/** Calls between two looks at the clock while they are quick: a look costs a fiftieth of a call. */
const CALLS_PER_LOOK = 8
/** Milliseconds of a turn from which on the clock is looked at after each call. */
const QUICK_MS = 1

/** Milliseconds after its last call in which another caller is expected to go on calling. */
const TALKING_MS = 1

/** Whose calls were the last ones that began in an actor. */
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

  /** When the last one of another lane began. */
  ofOthers(lane: object): number {
    return lane === this.#lane ? this.#othersAt : this.#at
  }
}

/**
 * The share that the calls of one lane have of a turn of the event loop: a peer may send hundreds in one go, and those of
 * others would wait until all of them have run.
 *
 * Once it is spent, its next one begins in the next turn; while others call it leaves them as long as it had itself, so
 * that they notice nothing most of the time.
 *
 * How long calls take is seen by the clock. What functions do after an `await` they do when everything that came has
 * begun; so of those as many begin in a turn as have time for it, by what the last ones took.
 */
export class TurnShare {
  readonly #now: () => Moment
  readonly #latest: LatestCalls
  readonly #onNext: () => void
  readonly #onTurn = (): void => this.#endTurn()
  readonly #onAwaited = (): void => this.#measure()
  /** When the turn began whose end is awaited. */
  #since: number | undefined
  #spent = false
  #yielding = false
  /** Until when others have the event loop, if they call. */
  #yieldsUntil = 0
  #unlooked = 0
  #perLook = CALLS_PER_LOOK
  /** Calls that wait, of this turn, and of those that came in one go the last time. */
  #waiting = 0
  #together = 0
  #last: Moment | undefined
  #maxWaiting = FIRST_WAITING

  /**
   * @param now the time of everything that arrives in one go
   * @param latest of all lanes of the actor
   * @param onNext called when the next share begins after one that was spent
   */
  constructor(now: () => Moment, latest: LatestCalls, onNext: () => void) {
    this.#now = now
    this.#latest = latest
    this.#onNext = onNext
  }

  /** Whether calls have to wait for the next turn. */
  get spent(): boolean {
    return this.#spent
  }

  /** A call has begun. @param goesOn whether it goes on after an `await` */
  began(goesOn: boolean): void {
    const now = this.#now()
    this.#latest.note(this, now.at)
    if (goesOn) this.#count(now)
    if (++this.#unlooked < this.#perLook) return
    this.#unlooked = 0
    const since = this.#since ?? now.at
    const took = performance.now() - since
    this.#perLook = took < QUICK_MS ? CALLS_PER_LOOK : 1
    if (took < QUICK_MS) return
    this.#awaitTurn(since)
    if (took >= MAX_TURN_MS) this.#spent = true
  }

  #count(now: Moment): void {
    if (now !== this.#last) {
      this.#last = now
      this.#together = 0
    }
    this.#together += 1
    // One that came alone has nobody to share with.
    if (this.#together === 1) return
    if (this.#together === 2) {
      this.#awaitTurn(now.at)
      queueMicrotask(this.#onAwaited)
    }
    if (++this.#waiting >= this.#maxWaiting) this.#spent = true
  }

  /**
   * Sees what calls that came together take of the processor after their first `await`: ticks come when all microtasks
   * are done. The clock would count what the machine does meanwhile, and slow down who is not to blame.
   */
  #measure(): void {
    const began = processorMs()
    process.nextTick(() => {
      const fitting = Math.floor((this.#together * MAX_TURN_MS) / (processorMs() - began))
      this.#maxWaiting = Math.max(1, Math.min(fitting, 2 * this.#maxWaiting, MAX_WAITING))
    })
  }

  #awaitTurn(since: number): void {
    if (this.#since !== undefined) return
    this.#since = since
    setImmediate(this.#onTurn)
  }

  #endTurn(): void {
    this.#waiting = 0
    if (!this.#spent) {
      this.#since = undefined
      return
    }
    const now = performance.now()
    let heardUntil = now
    if (!this.#yielding) {
      const took = now - this.#since!
      // many that are quick may have spent it as well
      this.#yieldsUntil = took < MAX_TURN_MS / 2 ? now : now + MAX_TURN_MS
      // What others have sent during this share has not been read yet.
      heardUntil = this.#since!
    }
    this.#yielding = now < this.#yieldsUntil && heardUntil - this.#latest.ofOthers(this) < TALKING_MS
    if (this.#yielding) {
      setTimeout(this.#onTurn, TALKING_MS)
      return
    }
    this.#spent = false
    this.#since = now
    setImmediate(this.#onTurn)
    this.#onNext()
  }
}

/** Of this thread, so far. */
function processorMs(): number {
  const { user, system } = threadCpuUsage()
  return (user + system) / 1_000
}
