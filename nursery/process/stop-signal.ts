/** Stop signals that arrive this close together count as one. @limit Internal */
// npm repeats a terminal's signal, and systemd signals each process.
export const SAME_SIGNAL_MS = 300

let isReceived = false
let isHandled = false

/** Records that this process was signalled to stop. Its children are then stopped in order, whatever signals they get. */
export function noteStopSignal(): void {
  isReceived = true
}

export function hasStopSignal(): boolean {
  return isReceived
}

/** Records that a SIGTERM went to a handler of the actor's own code. */
export function noteHandledSigterm(): void {
  isHandled = true
}

export function wasSigtermHandled(): boolean {
  return isHandled
}

/**
 * Whether the actor's own code listens for a signal, beside greenroom's one listener. The listeners of the common
 * signal-exit package do not count: they do nothing while any other listener exists.
 */
export function hasOwnHandler(signal: NodeJS.Signals): boolean {
  const emitters = [
    Reflect.get(globalThis, Symbol.for('signal-exit emitter')),
    Reflect.get(process, '__signal_exit_emitter__'),
  ] as ({ readonly count: number } | undefined)[]
  return process.listenerCount(signal) > emitters.reduce((sum, emitter) => sum + (emitter?.count ?? 0), 1)
}
