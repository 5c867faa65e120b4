import { setImmediate } from 'node:timers/promises'

/** How long a scan runs before it lets the event loop turn, in milliseconds. @limit Internal */
const SLICE_MS = 10

let due = 0

/**
 * Lets the event loop turn if the scan has used its slice.
 *
 * A scan makes synchronous file calls between these pauses. Asynchronous calls take several times as long, and a
 * thread's start would slow every rerun.
 */
export async function pace(): Promise<void> {
  if (performance.now() < due) return
  await setImmediate()
  due = performance.now() + SLICE_MS
}
