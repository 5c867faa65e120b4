import type { StreamMuxer, StreamMuxerFactory } from '@libp2p/interface'
import { warnMissing } from './warn-missing.ts'

/** New streams that a peer may open on one connection in a burst. @limit Internal */
// A well-behaved actor has at most 64 opens pending.
export const MAX_OPENS_AT_ONCE = 256
/** New streams that a peer may open on one connection each second. A faster peer is disconnected. @limit Internal */
// A peer cannot reach this if it waits for each stream to be accepted.
export const OPENS_PER_SECOND = 10_000

/** As much of `YamuxMuxer` as the guard needs; without the private field there is no guard. */
interface Opening {
  incomingStream?: (id: number) => void
}

/**
 * Disconnects peers that open streams too fast. An open costs the peer 12 bytes, but costs this side 0.1 ms before it
 * can be checked.
 *
 * The token bucket refills only between reads. Otherwise, on a busy machine, the time spent handling a flood would
 * refill it. One event loop turn is too long: it can hold many round trips of a peer that waits for its streams.
 *
 * @param onFlood called with the flooded multiplexer before it is aborted
 */
export function guardOpens(make: () => StreamMuxerFactory, onFlood: (muxer: object) => void): () => StreamMuxerFactory {
  return () => {
    const factory = make()
    const createStreamMuxer = factory.createStreamMuxer.bind(factory)
    factory.createStreamMuxer = (connection) => {
      const muxer: StreamMuxer & Opening = createStreamMuxer(connection)
      const open = muxer.incomingStream?.bind(muxer)
      if (open === undefined) {
        warnMissing('muxer.incomingStream', 'the flood guard is off')
        return muxer
      }
      let tokens = MAX_OPENS_AT_ONCE
      let filledAt = performance.now()
      let isFilled = false
      const endRead = (): void => {
        isFilled = false
      }
      muxer.incomingStream = (id) => {
        if (muxer.status !== 'open') return
        if (!isFilled) {
          isFilled = true
          queueMicrotask(endRead)
          const now = performance.now()
          tokens = Math.min(MAX_OPENS_AT_ONCE, tokens + ((now - filledAt) / 1_000) * OPENS_PER_SECOND)
          filledAt = now
        }
        tokens -= 1
        if (tokens >= 0) return open(id)
        const reason = new Error(`more than ${MAX_OPENS_AT_ONCE} streams were opened in one go`)
        onFlood(muxer)
        muxer.abort(reason)
        connection.abort(reason)
      }
      return muxer
    }
    return factory
  }
}
