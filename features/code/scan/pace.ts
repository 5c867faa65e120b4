// A scan makes synchronous file calls, and pauses between them. Asynchronous calls take several times as long, and a
// thread's start would slow every rerun.
import { closeSync, openSync, readSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'

/** How long a scan runs before it lets the event loop turn, in milliseconds. @limit Internal */
const SLICE_MS = 10
/** The most bytes that one call reads. @limit Internal */
export const PIECE_BYTES = 256 * 1_024

let due = 0
/** The buffer of the last read. One for each file would pile up until the next garbage collection. */
let spare: Buffer | undefined

/** Lets the event loop turn if the scan has used its slice. */
export async function pace(): Promise<void> {
  if (performance.now() < due) return
  await setImmediate()
  due = performance.now() + SLICE_MS
}

/** Reads a file to its end, with pauses. A piece is valid only until the next step of the loop. */
export async function* piecesOf(file: string): AsyncGenerator<Buffer> {
  const descriptor = openSync(file, 'r')
  const buffer = spare ?? Buffer.allocUnsafe(PIECE_BYTES)
  spare = undefined
  try {
    for (;;) {
      const length = readSync(descriptor, buffer)
      if (length === 0) return
      yield buffer.subarray(0, length)
      await pace()
    }
  } finally {
    spare = buffer
    closeSync(descriptor)
  }
}
