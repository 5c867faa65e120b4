import { PING, PONG } from '../wire/protocol.ts'
import { FlowLink, type LinkUser, TURN_BYTES } from './link.ts'
import { LinkEstimate, MAX_IN_FLIGHT_BYTES, MIN_IN_FLIGHT_BYTES } from './link-estimate.ts'
import type { WindowBudget } from './window-budget.ts'

/**
 * Calls in flight may take this many round trips to arrive, plus the slack. Streams aim at two, in either direction, and
 * their queue would leave no room for calls that did the same.
 */
const ROUND_TRIPS = 4
const SLACK_MS = 20

class CallEstimate extends LinkEstimate {
  override limit(): number {
    const bytes = this.isMeasured ? this.bytesPerMs * (ROUND_TRIPS * this.roundTripMs + SLACK_MS) : 0
    return Math.min(MAX_IN_FLIGHT_BYTES, Math.max(2 * MIN_IN_FLIGHT_BYTES, bytes))
  }
}

/** The part of a lane's frame stream that its window uses. */
interface LaneFrames {
  send(frame: unknown): void
  sendControl(frame: unknown): void
  wakeSenders(): void
}

/**
 * Limits the bytes of calls or replies that a lane has in flight, because a cancel waits behind them.
 *
 * It measures the link as streams do, but keeps its own count, so that a call never waits for a stream's turn.
 */
export class CallWindow implements LinkUser {
  readonly #frames: LaneFrames
  readonly #link: FlowLink
  #turnBytes = 0

  constructor(frames: LaneFrames, budget: WindowBudget) {
    this.#frames = frames
    this.#link = new FlowLink(budget, false, undefined, new CallEstimate())
    this.#link.negotiated = true
  }

  /** Whether a call or reply may be sent. Once true, it stays so until one is. */
  isOpen(): boolean {
    // Light traffic does not ask, because a probe that is due would hold it until the link is empty.
    if (this.#turnBytes <= 0 && (this.#link.isLightlyUsed || this.#link.admit(this))) this.#turnBytes = TURN_BYTES
    return this.#turnBytes > 0
  }

  sent(bytes: number): void {
    this.#turnBytes -= bytes
    this.#link.sent(this, bytes)
  }

  /** Acknowledges the peer's calls or replies. @throws LimitExceeded if the peer does not read */
  onPing(): void {
    this.#link.onPing(0)
    this.#frames.send([PONG, 0])
  }

  onPong(): void {
    this.#link.onPong(this)
  }

  besideCalls(): boolean {
    return false
  }

  ping(): void {
    this.#frames.sendControl([PING, 0])
  }

  onRoom(): void {
    this.#frames.wakeSenders()
  }
}
