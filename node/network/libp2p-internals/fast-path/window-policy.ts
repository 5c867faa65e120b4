import type { MuxedStream } from './private-fields.ts'

/** Yamux stream states. In the first two, the stream has yet to send its SYN or ACK. */
const INIT = 0
const SYN_RECEIVED = 2
export const ESTABLISHED = 3
export const PAUSED = 5

/**
 * Sends a window update only when half the window is used. Stock yamux sends one per received frame, at the cost of a
 * cipher call and a socket write each.
 *
 * A sender blocks only when the whole window is used, so it never waits for a withheld update.
 */
export function updateWindowByHalves(stream: MuxedStream): void {
  const stock = stream.sendWindowUpdate.bind(stream)
  stream.sendWindowUpdate = () => {
    const { state } = stream
    // The first update carries the SYN or ACK. The stock method handles paused streams itself.
    if (state === INIT || state === SYN_RECEIVED || state === PAUSED || usedHalf(stream)) stock()
  }
}

function usedHalf(stream: MuxedStream): boolean {
  return stream.recvWindowCapacity * 2 <= stream.recvWindow
}
