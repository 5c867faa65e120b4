type Callback = (reason: unknown) => void

/** A signal gets one listener for all its callbacks, because adding a listener takes time for each one that it has. */
const callbacksOfSignals = new WeakMap<AbortSignal, Set<Callback>>()

/**
 * Calls back once, with the reason of the first of the signals to abort, and at once if one has. Returns a function that
 * unsubscribes. The callback must not throw.
 *
 * Unlike `AbortSignal.any`, this leaves nothing on a long-lived signal for the garbage collector to find.
 */
export function onAbort(signals: readonly AbortSignal[], callback: Callback): () => void {
  const aborted = signals.find((signal) => signal.aborted)
  if (aborted !== undefined) callback(aborted.reason)
  if (aborted !== undefined || signals.length === 0) return nothing
  const unsubscribe = (): void => {
    for (const signal of signals) remove(signal, notify)
  }
  const notify = (reason: unknown): void => {
    unsubscribe()
    callback(reason)
  }
  for (const signal of signals) add(signal, notify)
  return unsubscribe
}

/** Waits for `work` until the signal aborts. The work itself goes on. */
export async function unlessAborted<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return await work
  const aborted = Promise.withResolvers<never>()
  const unsubscribe = onAbort([signal], aborted.reject)
  try {
    return await Promise.race([aborted.promise, work])
  } finally {
    unsubscribe()
  }
}

function add(signal: AbortSignal, callback: Callback): void {
  let callbacks = callbacksOfSignals.get(signal)
  if (callbacks === undefined) {
    callbacks = new Set()
    callbacksOfSignals.set(signal, callbacks)
  }
  if (callbacks.size === 0) signal.addEventListener('abort', notifyAll)
  callbacks.add(callback)
}

function remove(signal: AbortSignal, callback: Callback): void {
  const callbacks = callbacksOfSignals.get(signal)!
  if (callbacks.delete(callback) && callbacks.size === 0) signal.removeEventListener('abort', notifyAll)
}

function notifyAll(this: AbortSignal): void {
  for (const callback of callbacksOfSignals.get(this)!) callback(this.reason)
}

function nothing(): void {}
