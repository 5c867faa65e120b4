import type { FrameStream } from '../wire/frame-stream.ts'
import { PING } from '../wire/protocol.ts'
import type { PeerTraffic, Wire } from '../wire/wire.ts'
import { type FlowLink, type LinkUser, TURN_BYTES } from './link.ts'
import { WINDOW_BYTES } from './receive-window.ts'

/**
 * The part of a fixed window that is used while calls share the connection. It must exceed the receiver's threshold for
 * granting credits, or the stream would stall.
 * @limit Internal
 */
export const SHARED_WINDOW_BYTES = 64 * 1024
/** Bytes sent after the last call before a stream counts as alone again. @limit Internal */
export const CALM_BYTES = 4 * 1024 * 1024

/** Holds one stream's data back, so that calls on the same connection do not queue behind too much of it. */
export class SendGate implements LinkUser {
  readonly #frames: FrameStream
  readonly #link: FlowLink | undefined
  readonly #traffic: Readonly<PeerTraffic>
  readonly #onOpen: () => void
  /** The credit of a fixed window that stays unused beside calls. */
  readonly #unusedBytes: number
  #callsSeen: number
  #bytesSinceCall = CALM_BYTES
  #turnBytes = TURN_BYTES

  constructor(
    frames: FrameStream,
    { link, isNarrow, traffic = { calls: 0, bytesSent: 0, bytesReceived: 0 } }: Wire,
    onOpen: () => void,
  ) {
    this.#frames = frames
    this.#link = link
    this.#traffic = traffic
    this.#onOpen = onOpen
    this.#unusedBytes = isNarrow === true ? 0 : WINDOW_BYTES - SHARED_WINDOW_BYTES
    this.#callsSeen = traffic.calls
  }

  /** Whether a stream with this much credit may send. If the link is what holds it back, `onOpen` will be called. */
  isOpen(creditBytes: number): boolean {
    const link = this.#link
    if (link?.negotiated !== true) return creditBytes > (this.besideCalls() ? this.#unusedBytes : 0)
    if (creditBytes <= 0 || this.#frames.closed) return false
    if (link.isOverdrawn) this.endTurn()
    if (this.#turnBytes <= 0 && link.admit(this)) this.#turnBytes = TURN_BYTES
    return this.#turnBytes > 0
  }

  /** Makes the next send ask the link for room. */
  endTurn(): void {
    this.#turnBytes = 0
  }

  sent(bytes: number): void {
    this.#bytesSinceCall += bytes
    this.#turnBytes -= bytes
    if (!this.#frames.closed) this.#link?.sent(this, bytes)
  }

  /** Whether the stream may gather several pieces for one write. On a unix socket that is slower. */
  mayGather(): boolean {
    return this.#link?.isFast === true && !this.#link.isLocal && !this.besideCalls()
  }

  besideCalls(): boolean {
    const { calls } = this.#traffic
    if (calls !== this.#callsSeen) {
      this.#callsSeen = calls
      this.#bytesSinceCall = 0
    }
    return this.#bytesSinceCall < CALM_BYTES
  }

  ping(targetMs: number): void {
    this.#frames.sendControl([PING, Math.ceil(targetMs)])
    this.#frames.flush()
  }

  onRoom(): void {
    this.#turnBytes = TURN_BYTES
    this.#onOpen()
  }
}
