// A scan makes synchronous file calls, and pauses between them. Asynchronous calls take several times as long, and a
// thread's start would slow every rerun.
import { closeSync, openSync, readSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'

/** How long a scan runs before it lets the event loop turn, in milliseconds. @limit Internal */
const SLICE_MS = 10
/** The most bytes that one call reads. @limit Internal */
export const PIECE_BYTES = 256 * 1_024

let due = 0

/** Lets the event loop turn if the scan has used its slice. */
export async function pace(): Promise<void> {
  if (performance.now() < due) return
  await setImmediate()
  due = performance.now() + SLICE_MS
}

/** Reads a file to its end, with pauses. Each piece is overwritten by the next. @param size the expected bytes */
export async function* piecesOf(file: string, size: number): AsyncGenerator<Buffer> {
  const descriptor = openSync(file, 'r')
  try {
    const buffer = Buffer.allocUnsafe(Math.min(size + 1, PIECE_BYTES))
    for (let length; (length = readSync(descriptor, buffer)) > 0; await pace()) yield buffer.subarray(0, length)
  } finally {
    closeSync(descriptor)
  }
}
