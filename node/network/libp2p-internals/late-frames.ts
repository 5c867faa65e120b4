import type { StreamMuxer, StreamMuxerFactory } from '@libp2p/interface'
import { warnMissing } from './warn-missing.ts'

/** A yamux frame of this size is a header alone: a window update, a ping or a goodbye. */
const HEADER_BYTES = 12

interface Sending {
  send?: (frame: { readonly byteLength: number }) => boolean
}

/**
 * Drops control frames that a closing connection refuses. Yamux announces a new stream from a microtask, where the
 * error would be uncaught and end the process. Writing data still throws, so the stream's user hears of the close.
 */
export function dropLateFrames(make: () => StreamMuxerFactory): () => StreamMuxerFactory {
  return () => {
    const factory = make()
    const createStreamMuxer = factory.createStreamMuxer.bind(factory)
    factory.createStreamMuxer = (connection) => {
      const muxer: StreamMuxer & Sending = createStreamMuxer(connection)
      const send = muxer.send?.bind(muxer)
      if (send === undefined) {
        warnMissing('muxer.send', 'opening a stream on a closing connection may end the process')
        return muxer
      }
      muxer.send = (frame) => {
        try {
          return send(frame)
        } catch (error) {
          if (frame.byteLength > HEADER_BYTES || (connection as { writeStatus?: string }).writeStatus === 'writable')
            throw error
          return false
        }
      }
      return muxer
    }
    return factory
  }
}
