import { LimitExceeded } from '../../node/errors/errors.ts'
import type { Wire } from '../../rpc/wire/wire.ts'

/** How far traffic may run ahead of an invitation's rate. A stream that sends more is aborted. @limit Guests */
const MAX_GUEST_EXCESS_BYTES = 256 * 1024 * 1024

/** A token bucket that holds one second of traffic. It may be overdrawn, and later traffic then waits. */
export class ByteLimiter {
  readonly #perSecond: number
  #tokens: number
  #at = performance.now()
  #refilled: Promise<void> | undefined
  #timer: NodeJS.Timeout | undefined

  constructor(perSecond: number) {
    this.#perSecond = perSecond
    this.#tokens = perSecond
  }

  /** Defined while the bucket is overdrawn. */
  get refilled(): Promise<void> | undefined {
    return this.#refilled
  }

  get isFull(): boolean {
    return this.#refill() >= this.#perSecond
  }

  /**
   * Counts a wire's bytes in both directions.
   *
   * @param isPaced whether sending waits for the bucket. That also slows the peer, whose credits arrive later.
   */
  meter(inner: Wire, isPaced: boolean): Wire {
    const { sendParts: _uncounted, ...rest } = inner
    const drain = (): void => {
      if (isPaced && this.#refilled !== undefined) void this.#refilled.then(() => wire.onDrain?.())
      else wire.onDrain?.()
    }
    const wire: Wire = {
      ...rest,
      paced: () => this.#refilled,
      send: (bytes) => {
        this.#take(bytes.byteLength)
        const hasRoom = inner.send(bytes)
        if (!hasRoom || !isPaced || this.#refilled === undefined) return hasRoom
        drain()
        return false
      },
    }
    inner.onDrain = drain
    inner.onClose = (error) => wire.onClose?.(error)
    inner.onData = (bytes) => {
      if (this.#tokens < -MAX_GUEST_EXCESS_BYTES && this.#refill() < -MAX_GUEST_EXCESS_BYTES)
        return inner.abort(new LimitExceeded('MAX_GUEST_EXCESS_BYTES', 'the guest sends far above its rate'))
      this.#take(bytes.byteLength)
      return wire.onData?.(bytes)
    }
    return wire
  }

  close(): void {
    clearTimeout(this.#timer)
  }

  #take(bytes: number): void {
    this.#tokens = this.#refill() - bytes
    if (this.#tokens >= 0 || this.#refilled !== undefined) return
    const { promise, resolve } = Promise.withResolvers<void>()
    const check = (): void => {
      const ms = (-1_000 * this.#refill()) / this.#perSecond
      this.#timer = ms > 0 ? setTimeout(check, Math.ceil(ms)).unref() : undefined
      this.#refilled = ms > 0 ? promise : undefined
      if (ms <= 0) resolve()
    }
    check()
  }

  #refill(): number {
    const now = performance.now()
    this.#tokens = Math.min(this.#perSecond, this.#tokens + ((now - this.#at) * this.#perSecond) / 1_000)
    this.#at = now
    return this.#tokens
  }
}
