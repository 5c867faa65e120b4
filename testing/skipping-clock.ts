import { AsyncLocalStorage } from 'node:async_hooks'
import type { ClockTimer } from '../node/scopes/clock.ts'
import type { MeshClock } from '../node/scopes/mesh-clock.ts'

interface Timer {
  at: number
  real: NodeJS.Timeout | undefined
  readonly fire: () => void
}

/**
 * Mesh time that flows like real time, so that actors start and gossip unaided. While it is paused, only `skip` moves
 * it, so no timeout expires because the machine is slow.
 */
export class SkippingClock implements MeshClock {
  /** Counts timers that were added or removed. */
  changes = 0
  readonly #timers = new Set<Timer>()
  #offsetMs = 0
  #pausedAt: number | undefined

  timeAt(realMs: number): number {
    return this.#pausedAt ?? realMs + this.#offsetMs
  }

  start(ms: number, due: () => void, repeats: boolean): ClockTimer {
    // As with setTimeout, the callback keeps its actor and scope, and waits for at least a millisecond.
    const callback = AsyncLocalStorage.bind(due)
    const waitMs = Math.max(1, ms)
    const stop = (): void => {
      clearTimeout(timer.real)
      if (this.#timers.delete(timer)) this.changes++
    }
    const schedule = (): void => {
      timer.at = this.#now + waitMs
      this.#timers.add(timer)
      this.changes++
      if (this.#pausedAt === undefined) timer.real = setTimeout(timer.fire, waitMs)
    }
    const timer: Timer = {
      at: 0,
      real: undefined,
      fire: () => {
        stop()
        if (repeats) schedule()
        callback()
      },
    }
    schedule()
    return { stop }
  }

  pause(): void {
    this.#pausedAt = this.#now
    for (const { real } of this.#timers) clearTimeout(real)
  }

  resume(): void {
    const now = this.#now
    this.#offsetMs = now - performance.now()
    this.#pausedAt = undefined
    for (const timer of this.#timers) {
      clearTimeout(timer.real)
      timer.real = setTimeout(timer.fire, Math.max(0, timer.at - now))
    }
  }

  /** Moves the paused clock without firing timers. */
  skip(ms: number): void {
    this.#pausedAt = this.#now + ms
  }

  /** The timer that is due first, and the milliseconds until then. */
  next(): { readonly inMs: number; readonly fire: () => void } | undefined {
    let next: Timer | undefined
    for (const timer of this.#timers) if (next === undefined || timer.at < next.at) next = timer
    return next && { inMs: Math.max(0, next.at - this.#now), fire: next.fire }
  }

  get #now(): number {
    return this.timeAt(performance.now())
  }
}
