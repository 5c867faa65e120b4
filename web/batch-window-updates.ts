import type { Stream } from '@libp2p/interface'
import type { AbstractStream } from '@libp2p/utils'

/** A sixteenth of yamux's smallest window, so the sender never waits for the rest. */
const WINDOW_UPDATE_BYTES = 16 * 1024

/**
 * Yamux answers each frame with a window update, so a gateway would read one message from each page at each change.
 * Unlike `pause`, `sendPause` withholds only those updates, and still delivers the data.
 */
export function batchWindowUpdates(stream: Stream): void {
  const updates = stream as AbstractStream
  let received = 0
  updates.sendPause()
  stream.addEventListener('message', ({ data }) => {
    received += data.byteLength
    if (received < WINDOW_UPDATE_BYTES || stream.status !== 'open') return
    received = 0
    updates.sendResume()
    updates.sendPause()
  })
}
