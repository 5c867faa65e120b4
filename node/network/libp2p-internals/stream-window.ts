import type { Stream } from '@libp2p/interface'
import { warnMissing } from './warn-missing.ts'

/** Private fields of `@libp2p/yamux`'s stream. */
interface WindowFields {
  recvWindow?: number
  maxStreamWindowSize?: number
  sendWindowUpdate?(): void
}

/** Raises a stream's yamux window at once, where yamux would take a round trip for each doubling. */
export function widenStreamWindow(stream: Stream, bytes: number): void {
  const fields = stream as WindowFields
  const { recvWindow, maxStreamWindowSize } = fields
  if (recvWindow === undefined || maxStreamWindowSize === undefined || fields.sendWindowUpdate === undefined) {
    warnMissing('stream.recvWindow', 'streams over long distances start slowly')
    return
  }
  if (recvWindow >= bytes || stream.status !== 'open') return
  fields.recvWindow = bytes
  fields.maxStreamWindowSize = bytes
  // Yamux shrinks a window that exceeds the read buffer.
  stream.maxReadBufferLength = Math.max(stream.maxReadBufferLength, bytes)
  try {
    fields.sendWindowUpdate()
  } catch (error) {
    // The connection is closing.
    stream.abort(error as Error)
  }
}
