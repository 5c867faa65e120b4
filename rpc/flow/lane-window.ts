/**
 * How long the large values on a connection's lanes may take to arrive, beyond one round trip. Calls and cancels wait
 * behind them.
 * @limit Internal
 */
export const LANE_DELAY_MS = 20
/** The delay above which the window shrinks. A shorter one may be the time that a busy peer takes. @limit Internal */
const MAX_LANE_DELAY_MS = 60
/** The large values in flight on a connection's lanes. It bounds the wait if the link slows down. @limit Internal */
export const MAX_LANE_WINDOW_BYTES = 2 * 1024 * 1024
/** The age at which a measured rate no longer admits large values to a lane. @limit Internal */
export const LANE_RATE_MS = 1_000
/** Discovery's probes get past the large values on a lane in time, even if the link falls to this rate: about 1 Mbit/s. */
const SLOWEST_BYTES_PER_MS = 131

/** The part of a link that its lanes depend on. */
interface Streams {
  /** Infinite until a stream has measured it. */
  readonly roundTripMs: number
  readonly bytesSent: number
  /** Whether a stream waits for room. */
  readonly isFull: boolean
}

/**
 * Limits the bytes of large values that the lanes of one connection have in flight. Other large values take a stream.
 *
 * Each value is timed until the answer to a ping behind it, and the latest rate sets the window. The streams' own
 * estimate does not serve here: it follows the highest rate, and falls slowly.
 */
export class LaneWindow {
  readonly #streams: Streams
  readonly #ping: () => Promise<void>
  readonly #probeWaitMs: () => number
  #bytes = 0
  #inFlight = 0
  #measuredAt = 0
  /** The bound of the bytes in flight, whatever the rate. */
  #maxBytes = 0
  #latest = { bytes: 0, sentAt: 0 }

  /**
   * @param ping resolves when the peer has received all that the connection has sent so far
   * @param probeWaitMs how long a probe may wait behind the values before a root is declared dead
   */
  constructor(streams: Streams, ping: () => Promise<void>, probeWaitMs: () => number) {
    this.#probeWaitMs = probeWaitMs
    this.#streams = streams
    this.#ping = ping
  }

  get isEmpty(): boolean {
    return this.#inFlight === 0
  }

  /** Bytes that a lane may send now. Lanes leave a full link to the streams, which would starve otherwise. */
  room(): number {
    if (this.#bytes === 0 || this.#streams.isFull) return 0
    const now = performance.now()
    if (now - this.#measuredAt > LANE_RATE_MS) this.#bytes = 0
    // A reply can overtake the answer to the ping, so a single value counts as delivered after a round trip.
    const isDue = this.#inFlight === this.#latest.bytes && now - this.#latest.sentAt >= this.#streams.roundTripMs
    return isDue ? Math.min(this.#bytes, this.#maxBytes - this.#inFlight) : this.#bytes - this.#inFlight
  }

  /** Counts and times a value on a lane. @param written resolves when the connection has taken its last byte */
  async onLane(bytes: number, written: Promise<void>): Promise<void> {
    this.#inFlight += bytes
    this.#latest = { bytes, sentAt: performance.now() }
    const stopTiming = this.startTiming('lane')
    await stopTiming(written)
    this.#inFlight -= bytes
  }

  /**
   * Starts to time a value. Call the result once its last byte is queued. The values ahead of it on the lanes count
   * too, and so does all that streams send meanwhile.
   */
  startTiming(way: 'lane' | 'stream'): (written: Promise<void>) => Promise<void> {
    const onLanes = this.#inFlight
    const streamedBefore = this.#streams.bytesSent
    const start = performance.now()
    return async (written) => {
      const bytes = onLanes + this.#streams.bytesSent - streamedBefore
      try {
        await written
        await this.#ping()
      } catch {
        // The connection has closed, which its lanes report.
        return
      }
      const ms = performance.now() - start
      this.#resize(bytes, way === 'stream' ? this.#withoutCreditWait(ms) : ms)
    }
  }

  /**
   * A new stream waits a round trip for credit, which would make every long link look slow. If it did not wait, the next
   * value delays calls by at most one more round trip, as streams do.
   */
  #withoutCreditWait(ms: number): number {
    const { roundTripMs } = this.#streams
    return Math.max(roundTripMs, ms - roundTripMs)
  }

  #resize(bytes: number, ms: number): void {
    const { roundTripMs } = this.#streams
    if (!Number.isFinite(roundTripMs) || ms <= 0) return
    const bytesPerMs = bytes / ms
    const least = bytesPerMs * (roundTripMs + LANE_DELAY_MS)
    const most = bytesPerMs * (roundTripMs + MAX_LANE_DELAY_MS)
    this.#maxBytes = Math.floor(Math.min(MAX_LANE_WINDOW_BYTES, this.#probeWaitMs() * SLOWEST_BYTES_PER_MS))
    this.#bytes = Math.floor(Math.min(most, this.#maxBytes, Math.max(least, this.#bytes)))
    this.#measuredAt = performance.now()
  }
}
