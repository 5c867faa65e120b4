import { sleep } from '../../../node/scopes/timeouts.ts'
import { TERMINAL_FLAGS } from '../protocol.ts'

/** The shortest time between two redraws of the prompt for one actor, in milliseconds. */
const REDRAW_MS = 50

/** Tells the actor that the prompt is open, for as long as it is read. Yields after the actor has printed. */
export async function* terminalWrites(flags: Int32Array | undefined): AsyncGenerator<true> {
  if (flags === undefined) return
  // A count, because the next prompt may open before this stream has ended.
  Atomics.add(flags, TERMINAL_FLAGS.prompts, 1)
  try {
    for (;;) {
      await sleep(REDRAW_MS)
      if (Atomics.exchange(flags, TERMINAL_FLAGS.hasPrinted, 0) === 1) yield true
    }
  } finally {
    Atomics.sub(flags, TERMINAL_FLAGS.prompts, 1)
  }
}
