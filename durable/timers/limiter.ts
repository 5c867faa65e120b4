import { now, startTimer, stopTimer } from '../../node/scopes/clock.ts'
import type { Limit } from '../kind/kind.ts'

const MINUTE_MS = 60_000
/** Starts may catch up by this much, because timers ring late. The spacing allows for it, so a minute's count holds. */
const CATCH_UP_MS = 250

/** The permission for one run. */
export interface Slot {
  /** Call it when the function begins. A slot that was never used does not count towards `perMinute`. */
  readonly use: () => void
  readonly release: () => void
}

interface Waiter {
  readonly path: string
  readonly due: number
  readonly resolve: (slot: Slot | undefined) => void
}

/** Keeps the runs of one function at one replica within its share of a limit. The work that is due longest goes first. */
export class Limiter {
  readonly #share: () => Limit
  /** In the order of `due`. A key waits at most once, and the queues bound the keys. */
  readonly #waiters: Waiter[] = []
  #taken = 0
  #unused = 0
  /** When the next run may begin. */
  #nextAt = -Infinity
  #timer: ReturnType<typeof startTimer> | undefined

  /** @param share may change between calls */
  constructor(share: () => Limit) {
    this.#share = share
  }

  /** Resolves with undefined if the wait is interrupted, or this replica's share has fallen to nothing. */
  acquire(path: string, due: number): Promise<Slot | undefined> {
    const { promise, resolve } = Promise.withResolvers<Slot | undefined>()
    const at = this.#waiters.findLastIndex((waiter) => waiter.due <= due) + 1
    this.#waiters.splice(at, 0, { path, due, resolve })
    this.#grant()
    return promise
  }

  /** Ends the wait of one key, or of all. */
  interrupt(path?: string): void {
    const isChosen = (waiter: Waiter): boolean => path === undefined || waiter.path === path
    const waiters = this.#waiters.splice(0)
    for (const waiter of waiters)
      if (isChosen(waiter)) waiter.resolve(undefined)
      else this.#waiters.push(waiter)
    if (this.#waiters.length === 0) stopTimer(this.#timer)
  }

  #grant(): void {
    stopTimer(this.#timer)
    if (this.#waiters.length === 0) return
    const { atOnce, perMinute } = this.#share()
    if (atOnce === 0) return this.interrupt()
    // Slots that pile up before a slow store would all be used at once. So at most one second's slots may be unused.
    const maxUnused = Math.ceil(perMinute / 60)
    while (this.#waiters.length > 0 && this.#taken < atOnce && this.#unused < maxUnused) {
      const waitMs = this.#nextAt - now()
      if (waitMs > 0) {
        this.#timer = startTimer(Math.ceil(waitMs), () => this.#grant())
        return
      }
      this.#waiters.shift()!.resolve(this.#newSlot((MINUTE_MS + CATCH_UP_MS) / perMinute))
    }
  }

  #newSlot(spacingMs: number): Slot {
    let isUsed = false
    this.#taken += 1
    this.#unused += 1
    this.#nextAt = Math.max(this.#nextAt, now() - CATCH_UP_MS) + spacingMs
    return {
      use: () => {
        isUsed = true
        this.#unused -= 1
        this.#grant()
      },
      release: () => {
        this.#taken -= 1
        if (!isUsed) this.#refund(spacingMs)
        this.#grant()
      },
    }
  }

  #refund(spacingMs: number): void {
    this.#unused -= 1
    this.#nextAt -= spacingMs
  }
}
