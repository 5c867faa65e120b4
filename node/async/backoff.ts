/** `firstMs`, doubled a number of times, up to `maxMs`. */
export function backoffMs(doublings: number, firstMs: number, maxMs: number = Infinity): number {
  // The cap keeps the factor finite, because 0 times Infinity is NaN.
  return Math.min(maxMs, firstMs * 2 ** Math.min(doublings, 64))
}

/** 50% to 150% of `ms`, so that actors that began together do not repeat together. @param random in [0, 1) */
export function jitter(ms: number, random: number = Math.random()): number {
  return ms * (0.5 + random)
}

/**
 * 50% to 100% of `ms`, for a delay whose maximum is promised (AWS Architecture Blog, "Exponential Backoff And Jitter",
 * 2015).
 *
 * @param random in [0, 1)
 */
export function equalJitter(ms: number, random: number = Math.random()): number {
  return ms * (0.5 + random / 2)
}

/** The delays between the attempts of one task. Each is twice the last, up to a maximum. */
export class ExponentialBackoff {
  readonly #firstMs: number
  readonly #maxMs: number
  #failures = 0

  constructor(firstMs: number, maxMs: number) {
    this.#firstMs = firstMs
    this.#maxMs = maxMs
  }

  /** The delay that {@link next} will return. */
  get ms(): number {
    return backoffMs(this.#failures, this.#firstMs, this.#maxMs)
  }

  /** Counts a failure, and returns the milliseconds to wait after it. */
  next(): number {
    return backoffMs(this.#failures++, this.#firstMs, this.#maxMs)
  }

  reset(): void {
    this.#failures = 0
  }
}
