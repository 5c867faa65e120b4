/** The total size of the large values that are being received from one peer. More wait in order. @limit Internal */
export const MAX_ASSEMBLING_BYTES = 256 * 1024 * 1024

interface Waiting {
  readonly bytes: number
  readonly granted: () => void
}

interface Account {
  free: number
  readonly queue: Waiting[]
}

/** Reserves memory from one peer's budget. Returns a function that releases it. */
export type Reserve = (bytes: number, granted: () => void) => () => void

/**
 * A per-peer memory budget for reassembling large values.
 *
 * Reservations are all-or-nothing and FIFO, because partial ones could deadlock. A peer that announces much and sends
 * little blocks only its own values.
 */
export class AssemblyBudget {
  readonly #accounts = new Map<string, Account>()

  of(peer: string): Reserve {
    return (bytes, granted) => this.#reserve(peer, bytes, granted)
  }

  /** `granted` may run synchronously. The returned function frees the bytes or withdraws the request. */
  #reserve(peer: string, bytes: number, granted: () => void): () => void {
    const account = this.#accounts.get(peer) ?? { free: MAX_ASSEMBLING_BYTES, queue: [] }
    this.#accounts.set(peer, account)
    const waiting: Waiting = { bytes, granted }
    account.queue.push(waiting)
    let held = true
    this.#admit(account)
    return () => {
      if (!held) return
      held = false
      const at = account.queue.indexOf(waiting)
      if (at >= 0) account.queue.splice(at, 1)
      else account.free += bytes
      this.#admit(account)
      if (account.free === MAX_ASSEMBLING_BYTES && account.queue.length === 0) this.#accounts.delete(peer)
    }
  }

  #admit(account: Account): void {
    for (let first = account.queue[0]; first !== undefined && first.bytes <= account.free; first = account.queue[0]) {
      account.queue.shift()
      account.free -= first.bytes
      first.granted()
    }
  }
}

/** The process-wide budget. */
export const assembling = new AssemblyBudget()
