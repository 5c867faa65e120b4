import { equalJitter, ExponentialBackoff } from '../node/async/backoff.ts'
import type { GreenroomError } from '../node/errors/errors.ts'
import { CancelScope } from '../node/scopes/cancel-scope.ts'
import type { Connection } from './connection.ts'
import { PAGE_DIAL_MS } from './dial.ts'

/** Longest pause before a reconnect. @limit Internal */
const PAGE_MAX_BACKOFF_MS = 10_000
const FIRST_BACKOFF_MS = 200
/** The least time for an attempt to reconnect. It doubles after each that runs out of it. @limit Internal */
// One that began on the old network never ends, and a browser opens only one WebSocket to a host at a time.
const PAGE_REDIAL_MS = 4_000

export type Redial = (scope: CancelScope, timeoutMs: number) => Promise<Connection>

interface Owner {
  readonly scope: CancelScope
  readonly redial: Redial
  needsConnection(): boolean
  onConnected(connection: Connection): void
  onFailed(error: GreenroomError): void
}

/** Dials with growing pauses, for as long as its owner needs a connection. */
export class Reconnector {
  readonly #owner: Owner
  readonly #backoff = new ExponentialBackoff(FIRST_BACKOFF_MS, PAGE_MAX_BACKOFF_MS)
  #timer: ReturnType<typeof setTimeout> | undefined
  #attempt: CancelScope | undefined
  #timeoutMs = PAGE_REDIAL_MS

  constructor(owner: Owner) {
    this.#owner = owner
  }

  /** A gateway that keeps dropping the page gets growing pauses too. @param ageMs that of the lost connection */
  afterLoss(ageMs: number): void {
    if (ageMs > this.#backoff.ms) this.#backoff.reset()
    this.#later()
  }

  /** Skips the pause. */
  now(): void {
    clearTimeout(this.#timer)
    if (this.#attempt === undefined && this.#owner.needsConnection()) void this.#dial()
  }

  /** Starts over, because the network has changed. */
  anew(): void {
    this.stop()
    this.#backoff.reset()
    this.#timeoutMs = PAGE_REDIAL_MS
    this.now()
  }

  stop(): void {
    clearTimeout(this.#timer)
    this.#attempt?.cancel()
    this.#attempt = undefined
  }

  #later(): void {
    clearTimeout(this.#timer)
    if (this.#attempt !== undefined || !this.#owner.needsConnection()) return
    // The jitter spreads out the pages of a restarted gateway.
    this.#timer = setTimeout(() => this.now(), equalJitter(this.#backoff.next()))
  }

  async #dial(): Promise<void> {
    const attempt = new CancelScope(this.#owner.scope)
    const began = performance.now()
    this.#attempt = attempt
    const [outcome] = await Promise.allSettled([this.#owner.redial(attempt, this.#timeoutMs)])
    attempt.close()
    if (attempt.cancelled) {
      if (outcome.status === 'fulfilled') outcome.value.close('the connection is not needed')
      return
    }
    this.#timeoutMs = Math.min(PAGE_DIAL_MS, Math.max(PAGE_REDIAL_MS, 2 * (performance.now() - began)))
    this.#attempt = undefined
    if (outcome.status === 'fulfilled') this.#owner.onConnected(outcome.value)
    else this.#owner.onFailed(outcome.reason as GreenroomError)
    this.#later()
  }
}
