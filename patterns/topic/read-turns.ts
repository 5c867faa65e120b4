import { Fifo } from '../../node/async/fifo.ts'

/** Waiting readers that are woken in one turn of the event loop. */
const WAKES_PER_TURN = 256
/** Milliseconds that a loop may publish or read before the event loop has a turn. @limit Internal */
const TOPIC_TURN_MS = 20

interface Reader {
  wake(): void
}

/** Shares one time budget among an actor's subscriptions. They take turns, so one that computes starves no other. */
export class ReadTurns {
  readonly #budget = new TurnBudget()
  readonly #waiting = new Fifo<Reader>()
  #scheduled = 0

  /** Whether a reader may take a message now. If not, it is woken when it may. */
  admits(reader: Reader): boolean {
    if (this.#budget.check() === undefined) return true
    this.#waiting.push(reader)
    this.#schedule()
    return false
  }

  /** Each reader has its own callback, so its loop runs before the next one starts. */
  #schedule(): void {
    for (; this.#scheduled < Math.min(this.#waiting.size, WAKES_PER_TURN); this.#scheduled++)
      setImmediate(() => {
        this.#scheduled -= 1
        if (this.#budget.check() === undefined) this.#waiting.shift()?.wake()
        this.#schedule()
      })
  }
}

/** Tells a loop when to yield. Awaiting only settled promises would starve sockets and the failure detector. */
export class TurnBudget {
  #turn: Promise<void> | undefined
  #since = 0

  /** Returns a promise of the next turn if this turn's time is used up. */
  check(): Promise<void> | undefined {
    const now = performance.now()
    if (this.#turn !== undefined) return now - this.#since > TOPIC_TURN_MS ? this.#turn : undefined
    this.#since = now
    this.#turn = new Promise((resolve) => {
      setImmediate(() => {
        this.#turn = undefined
        resolve()
      })
    })
    return undefined
  }
}
