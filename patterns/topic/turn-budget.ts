/** Milliseconds that a loop may publish or read before the event loop has a turn. @limit Internal */
const TOPIC_TURN_MS = 20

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
