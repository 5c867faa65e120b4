import { PIECE_BYTES } from '../wire/protocol.ts'
import type { LaneWindow } from './lane-window.ts'
import { LinkEstimate, MIN_IN_FLIGHT_BYTES } from './link-estimate.ts'
import type { WindowBudget } from './window-budget.ts'

/**
 * Milliseconds between probes, which measure the round trip of the empty link. The first intervals are shorter.
 * @limit Internal
 */
export const LINK_PROBE_MS = 10_000
const FIRST_PROBE_MS = 1_000
/** A PING follows each such part of the limit, but no fewer bytes than the minimum. */
const PINGS_PER_LIMIT = 6
const MIN_PING_BYTES = 32 * 1024
/** Bytes that a stream sends before it asks the link for room again, so that small items rarely wait behind bulk. */
export const TURN_BYTES = 16 * 1024
/** Unanswered PINGs of new streams. Each stream that ends scans them. */
const MAX_FIRST_PINGS = 64
/** Bytes in flight beyond the limit at which all turns end. One stream's last item never reaches it. @limit Internal */
const MAX_OVERDRAFT_BYTES = 4 * PIECE_BYTES
/** 250 Mbit/s. On a slower link, larger writes save little CPU time, and their bursts widen the receiver's window. */
const FAST_BYTES_PER_MS = 250 * 125

/** A stream that sends on a link. */
export interface LinkUser {
  /** Whether calls have recently shared the connection with this stream. */
  besideCalls(): boolean
  /** Writes a PING behind the stream's data. */
  ping(targetMs: number): void
  /** The stream has waited for room, and may now send. */
  onRoom(): void
}

interface Ping {
  readonly user: LinkUser
  readonly sentAt: number
  /** The link's count of bytes sent. */
  readonly offset: number
  /** Bytes in flight when it was sent, and the time of the last acknowledgement before that. */
  readonly inFlight: number
  readonly since: number
  /** When the bytes after the previous PING began, and how long it took to send all that were in flight. */
  readonly beganAt: number
  readonly sendingMs: number
}

/**
 * Limits the bytes that all call streams of one connection have in flight, because calls queue behind them.
 *
 * Credits cannot do this: they return when an item is consumed, not when it arrives. So streams put PINGs between their
 * data. A connection keeps its order, so a PONG acknowledges the earlier bytes of every stream.
 */
export class FlowLink {
  /** The actor's memory for receive windows. */
  readonly budget: WindowBudget
  /** Whether the connection is a unix socket. Loopback TCP may be one end of a tunnel. */
  readonly isLocal: boolean
  /** Admits large values to the lanes of a connection between hosts. */
  readonly laneWindow: LaneWindow | undefined
  /** Whether the peer knows PINGs and growing windows. Until it says so, the link limits nothing. */
  negotiated = false
  /** Whether the peer has announced that. A burst of new streams is then limited before its first PING arrives. */
  willAdapt = false
  readonly #estimate: LinkEstimate
  readonly #waiting = new Set<LinkUser>()
  #pings: Ping[] = []
  #sentEarly = 0
  #sent = 0
  #pinged = 0
  #unpingedAt = 0
  #acknowledged = 0
  #acknowledgedAt = 0
  #probeAt = 0
  #probeEveryMs = FIRST_PROBE_MS
  #peerTargetMs = 0
  #peerPings = 0
  /** Whether the link was idle, and no data has been acknowledged since. */
  #restarting = false
  #serving = false

  constructor(
    budget: WindowBudget,
    isLocal = false,
    newLaneWindow?: (link: FlowLink) => LaneWindow,
    estimate: LinkEstimate = new LinkEstimate(isLocal),
  ) {
    this.#estimate = estimate
    this.budget = budget
    this.isLocal = isLocal
    this.laneWindow = isLocal ? undefined : newLaneWindow?.(this)
  }

  get roundTripMs(): number {
    return this.#estimate.roundTripMs
  }

  get bytesSent(): number {
    return this.#sent
  }

  get isFast(): boolean {
    return this.#estimate.bytesPerMs >= FAST_BYTES_PER_MS
  }

  get isFull(): boolean {
    return this.#waiting.size > 0
  }

  /** Whether some bytes are in flight, but too few to reach any limit. */
  get isLightlyUsed(): boolean {
    return this.#pings.length > 0 && !this.isFull && this.#sent - this.#acknowledged < MIN_IN_FLIGHT_BYTES
  }

  /** Whether many streams have used their turns at once. Calls and cancels would wait behind any further data. */
  get isOverdrawn(): boolean {
    const overdraft = this.#sent - this.#acknowledged - MAX_OVERDRAFT_BYTES
    return overdraft > 0 && overdraft > this.#estimate.limit(false)
  }

  /** The round trip that the peer aims at under load, or 0 if it is unknown. */
  get peerTargetMs(): number {
    return this.#peerTargetMs
  }

  /** Accepts the offer in a HELLO. A PING says so, on each new stream until one is answered. */
  accept(user: LinkUser): void {
    this.negotiated = true
    if (this.#probeAt === 0) this.#probe(user)
    else if (!this.#estimate.isMeasured && this.#pings.length < MAX_FIRST_PINGS) this.#ping(user)
  }

  /** Whether a stream may send now. If not, it is queued for `onRoom`. */
  admit(user: LinkUser): boolean {
    if (this.#waiting.size === 0 && this.#room(user) > 0) return true
    this.#waiting.add(user)
    return false
  }

  /** Counts bytes that a stream has written. */
  sent(user: LinkUser, bytes: number): void {
    if (!this.negotiated) {
      // The first probe will queue behind these bytes, so the second follows at once.
      this.#probeEveryMs = 0
      this.#sentEarly += bytes
      this.negotiated = this.willAdapt && this.#sentEarly > MAX_OVERDRAFT_BYTES
      return
    }
    if (this.#sent === this.#pinged) this.#unpingedAt = performance.now()
    this.#sent += bytes
    const unpinged = this.#sent - this.#pinged
    if (unpinged >= MIN_PING_BYTES && unpinged * PINGS_PER_LIMIT >= this.#estimate.limit(user.besideCalls()))
      this.#ping(user)
  }

  onPing(targetMs: number): void {
    this.negotiated = true
    this.#peerPings += 1
    if (targetMs > 0) this.#peerTargetMs = targetMs
  }

  /** Returns false if the stream has no unanswered PING. */
  onPong(user: LinkUser): boolean {
    const at = this.#pings.findIndex((ping) => ping.user === user)
    if (at < 0) return false
    const { sentAt, offset, inFlight, since, sendingMs } = this.#pings.splice(at, 1)[0]!
    const now = performance.now()
    this.#estimate.addRoundTrip(now - sentAt)
    if (inFlight > 0 && now > since) {
      // Most bytes of a trickle had arrived before their PING left, so it does not show the link's rate.
      if (sendingMs <= 2 * (now - since)) this.#estimate.addDelivery(inFlight, now - since)
      this.#restarting = false
    }
    this.#acknowledged = Math.max(this.#acknowledged, offset)
    this.#acknowledgedAt = now
    this.#serve()
    return true
  }

  awaitsPong(user: LinkUser): boolean {
    return this.#pings.some((ping) => ping.user === user)
  }

  /** Takes a stream that has sent its END out of the queue. A probe behind that END would get no PONG. */
  withdraw(user: LinkUser): void {
    this.#waiting.delete(user)
  }

  /** Forgets a closed stream, whose PINGs will not be answered. */
  leave(user: LinkUser): void {
    this.withdraw(user)
    this.#pings = this.#pings.filter((ping) => ping.user !== user)
    this.#serve()
  }

  /** Bytes that may be sent now. Sends a probe first if one is due. */
  #room(user: LinkUser): number {
    if (!this.negotiated) return Number.POSITIVE_INFINITY
    const isEmpty = this.#pings.length === 0
    const besideCalls = user.besideCalls()
    const now = performance.now()
    if (isEmpty) {
      this.#acknowledged = this.#pinged
      this.#restarting ||= besideCalls && now - this.#acknowledgedAt > this.#estimate.targetMs(true) / 2
    }
    if (now >= this.#probeAt) {
      if (!isEmpty) return 0
      this.#probe(user)
    }
    const room = this.#estimate.limit(besideCalls, this.#restarting) - (this.#sent - this.#acknowledged)
    // Without a PING in flight, nothing would end a wait.
    return isEmpty ? Math.max(1, room) : room
  }

  #probe(user: LinkUser): void {
    // Data from the peer delays PONGs, which must not be taken for a longer route.
    if (this.#probeEveryMs === LINK_PROBE_MS && this.#peerPings <= PINGS_PER_LIMIT) this.#estimate.remeasureIfStarved()
    this.#peerPings = 0
    this.#probeAt = performance.now() + this.#probeEveryMs
    this.#probeEveryMs = Math.min(LINK_PROBE_MS, Math.max(FIRST_PROBE_MS, 4 * this.#probeEveryMs))
    this.#acknowledged = this.#sent
    this.#restarting = true
    this.#ping(user)
  }

  #ping(user: LinkUser): void {
    const sentAt = performance.now()
    const since = this.#pings.length === 0 ? sentAt : Math.max(this.#acknowledgedAt, this.#pings[0]!.sentAt)
    const inFlight = this.#sent - this.#acknowledged
    const beganAt = this.#sent === this.#pinged ? sentAt : this.#unpingedAt
    const sendingMs = sentAt - (this.#pings[0]?.beganAt ?? beganAt)
    this.#pings.push({ user, sentAt, offset: this.#sent, inFlight, since, beganAt, sendingMs })
    this.#pinged = this.#sent
    user.ping(this.#estimate.targetMs(user.besideCalls()))
  }

  /** Lets waiting streams send in turn. Each is expected to send one piece, which is counted only a little later. */
  #serve(): void {
    if (this.#serving) return
    let promised = 0
    for (const user of this.#waiting) {
      if (this.#room(user) <= promised) break
      promised += PIECE_BYTES
      this.#waiting.delete(user)
      user.onRoom()
    }
    if (promised === 0 || this.#waiting.size === 0) return
    this.#serving = true
    setImmediate(() => {
      this.#serving = false
      this.#serve()
    })
  }
}
