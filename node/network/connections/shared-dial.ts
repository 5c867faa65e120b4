import type { Connection } from '@libp2p/interface'
import { withLoopTimeout } from '../../scopes/loop-timer.ts'
import { onAbort, unlessAborted } from '../../scopes/on-abort.ts'
import { SOCKET_CONNECTED } from '../transports/transport-addresses.ts'

/** Progress events after which only the peer's answer is missing: its system, or its relay, has accepted the connection. */
const ACCEPTED = new Set([SOCKET_CONNECTED, 'upgrader:encrypt-outbound-connection', 'circuit-relay:open-hop-stream'])

/** Milliseconds for which later callers join an address's first dial. @limit Internal */
// It is below the shortest suspicion of the profile `lan`, so that a lost dial causes no death.
const SHARED_DIAL_MS = 2_500

export interface DialOptions {
  readonly signal: AbortSignal
  readonly onProgress?: (event: { readonly type: string }) => void
}

export type StartDial = (options: DialOptions) => Promise<Connection>

/**
 * A dial of one address, which all callers share. Once accepted, it outlasts their timeouts. A busy peer would spend a
 * handshake on each abandoned dial, and so fall further behind.
 */
export class SharedDial {
  readonly startedAt = performance.now()
  sharedMs = SHARED_DIAL_MS
  readonly connection: Promise<Connection>
  readonly #accepted = new AbortController()
  readonly #unwanted = new AbortController()
  #callers = 0

  /** @param acceptedMs replaces the timeout `ms` once the dial is accepted */
  constructor(start: StartDial, ms: number, acceptedMs: number, closing: AbortSignal) {
    const onProgress: DialOptions['onProgress'] = ({ type }) => {
      // Without a reason, each abort would capture a stack.
      if (ACCEPTED.has(type)) this.#accepted.abort(type)
    }
    const dial = async (signal: AbortSignal): Promise<Connection> =>
      await unlessAborted(start({ signal, onProgress }), signal)
    const keepWaiting = (): boolean => this.#accepted.signal.aborted && performance.now() - this.startedAt < acceptedMs
    const unlink = onAbort([closing], (reason) => this.#unwanted.abort(reason))
    this.connection = withLoopTimeout(ms, dial, { signal: this.#unwanted.signal, keepWaiting }).finally(unlink)
  }

  get isAborted(): boolean {
    return this.#unwanted.signal.aborted
  }

  /** Waits until the signal aborts. The last caller then ends the dial, unless it is accepted and time has run out. */
  async join(signal: AbortSignal, onAccepted = (): void => {}): Promise<Connection> {
    const unlink = onAbort([this.#accepted.signal], onAccepted)
    this.#callers += 1
    try {
      return await unlessAborted(this.connection, signal)
    } finally {
      unlink()
      this.#callers -= 1
      const isKept = this.#accepted.signal.aborted && (signal.reason as Error | undefined)?.name === 'TimeoutError'
      if (signal.aborted && this.#callers === 0 && !isKept) this.#unwanted.abort(signal.reason)
    }
  }
}
