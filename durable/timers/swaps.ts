import type { Store, TimerEntry, TimerSwap } from '../store/store.ts'
import { maySwap } from '../store/timer-swap.ts'
import { Batcher, Loads } from '../transaction/batches.ts'

/** Compare-and-swap on stored timers, in batches. */
export class Swaps {
  readonly #store: Store
  readonly #loads: Loads
  readonly #batcher = new Batcher<TimerSwap, boolean>(async (swaps) => await this.#swapAll(swaps))

  constructor(store: Store) {
    this.#store = store
    this.#loads = new Loads(store)
  }

  /** Returns false if the timer has changed, is gone or is locked. After a rejection, the change may have been made. */
  swap(from: TimerEntry, to: TimerEntry, body?: Uint8Array): Promise<boolean> {
    return this.#batcher.ask({ from, to, body })
  }

  async #swapAll(swaps: readonly TimerSwap[]): Promise<boolean[]> {
    if (this.#store.swapTimers === undefined)
      return await Promise.all(swaps.map(async (one) => await this.#emulate(one)))
    // A claim must only outlast its replica, so it need not wait for the disk.
    const mustSync = swaps.some(({ from, to }) => from.attempts !== to.attempts || from.due !== to.due)
    const swapped = new Set(await this.#store.swapTimers(swaps, mustSync))
    return swaps.map(({ from }) => swapped.has(from.id))
  }

  /** For a store without `swapTimers`. It is not atomic, so two replicas may begin one attempt. Only one of them can commit. */
  async #emulate(swap: TimerSwap): Promise<boolean> {
    if (!maySwap(swap, await this.#loads.loadTimer(swap.from))) return false
    await this.#store.postpone(swap.to)
    return true
  }
}
