/** Signals this close together count as one. @limit Other */
// npm repeats a terminal's signal, and systemd signals each process.
export const SAME_SIGNAL_MS = 300

let isReceived = false

/** Records that this process was signalled to stop. Its children are then stopped in order, whatever signals they get. */
export function noteStopSignal(): void {
  isReceived = true
}

export function hasStopSignal(): boolean {
  return isReceived
}
