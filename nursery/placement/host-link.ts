import { outcomeOf } from '../../discovery/shell/dial-outcome.ts'
import { backoffMs } from '../../node/async/backoff.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { describeError, type ProtocolError } from '../../node/errors/errors.ts'
import { type SentCancel } from '../../node/errors/why-code.ts'
import type { Network } from '../../node/network/network.ts'
import { BLOCKED_MS, withLoopTimeout } from '../../node/scopes/loop-timer.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { FrameStream } from '../../rpc/wire/frame-stream.ts'
import { libp2pWire, type Wire } from '../../rpc/wire/wire.ts'
import { finishMsOf } from '../process/orderly-end.ts'
import { ORPHAN_GRACE_MS } from '../process/orphan-guard.ts'
import { goneAfterMs, LATE_END_MS, SILENCE_CAUSES } from './placement-times.ts'
import {
  ACCEPTED,
  type RelayedReply,
  BEAT,
  BEAT_BACK,
  END,
  OUTPUT,
  parseHostFrame,
  PASS,
  PASSED,
  REFUSED,
  type RefusalCode,
  RESUME,
  SPAWN,
  SPAWN_PROTOCOL,
  type SpawnOrder,
  TOLD,
  type PlacementEvent,
} from './spawn-protocol.ts'
import type { ParentRequest } from '../process/boot-message.ts'
import { debugHooks } from '../../rpc/debug-hooks.ts'
import { stopTimer } from '../../node/scopes/clock.ts'
import { type MeshTimer, meshTime, startMeshInterval, startMeshTimer } from '../../node/scopes/mesh-clock.ts'

/**
 * After this many refused dials in a row, the error names them as the cause of the silence. They prove no death.
 * @limit Internal
 */
const HOST_REFUSALS = 3
/** Time from a hosting root's exit until its actors have stopped as orphans. */
const ORPHANS_GONE_MS = ORPHAN_GRACE_MS + LATE_END_MS
/** First delay between redials. It doubles up to the heartbeat interval. */
const FIRST_PAUSE_MS = 50

export interface LinkEvents {
  onAccepted(pid: number): void
  /** The hosting root did not start the actor. `unreachable` means that it gave no definite answer. */
  onRefused(code: RefusalCode | 'unreachable', why: string): void
  onEvent(event: PlacementEvent): void
  onPassed(message: RelayedReply): void
  onOutput(fd: 1 | 2, bytes: Uint8Array): void
  /** The hosting root is lost. @param goneInMs time until the actor is certain to have exited */
  onLost(how: string, goneInMs: number): void
}

export interface LinkOptions {
  readonly host: Target
  readonly placement: string
  readonly order: SpawnOrder
  readonly dialMs: number
  /** Opens a stream to the hosting root. */
  openWire(signal: AbortSignal): Promise<Wire>
  /** Whether the hosting root is alive, and connections reach it. */
  isBusy(): boolean
  /** Whether this machine has seen the hosting root's process exit. */
  hasExited(): boolean
  abortUnresponsive(withinMs: number): Promise<void>
}

/** Opens a spawn protocol stream to a hosting root. */
export async function openSpawnWire(
  network: Network,
  { id, addresses }: Target,
  signal: AbortSignal,
  blame: (error: ProtocolError) => void,
): Promise<Wire> {
  const connection = await network.reach(id, addresses, signal)
  const isPeerAlive = (): boolean => network.liveness.isAlive(id)
  return libp2pWire(await connection.newStream(SPAWN_PROTOCOL, { signal, runOnLimitedConnection: true }), {
    blame,
    isPeerAlive,
  })
}

/**
 * The owner's side of a placement. It requests the actor, answers heartbeats, redials when the stream is lost, and
 * gives up after a long silence.
 *
 * The hosting root counts from when it sent the last answered heartbeat, and the owner from when it last received a
 * frame. Whichever direction is cut, both give up independently, and the owner waits until the hosting root has
 * certainly stopped the actor. A refused dial or a reset does not shorten that wait, because a firewall causes both.
 */
export class HostLink {
  readonly #options: LinkOptions
  readonly #events: LinkEvents
  readonly #dialling = new AbortController()
  #stream: FrameStream | undefined
  #state: 'dialling' | 'asked' | 'accepted' | 'over' = 'dialling'
  #reconnecting = false
  #receivedAt = 0
  #checkedAt = 0
  #lastEvent = 0
  /** The END frame, which is sent again after a reconnect. */
  #end: readonly unknown[] | undefined
  #isEndingInOrder = false
  #watch: MeshTimer | undefined
  #wake: (() => void) | undefined
  #probing = false
  #refusals = 0

  constructor(options: LinkOptions, events: LinkEvents) {
    this.#options = options
    this.#events = events
    void outsideScopes(async () => await this.#requestSpawn())
  }

  /** Asks the hosting root to end the actor, now or as soon as it is reached again. Only an orderly end is replaced. */
  end(reason: SentCancel, cause?: string): void {
    if ((this.#end !== undefined && !this.#isEndingInOrder) || this.#state === 'over') return
    const finishMs = finishMsOf(reason)
    this.#isEndingInOrder = finishMs > 0
    this.#end = [END, reason.by, reason.why, this.#isEndingInOrder, cause ?? null, reason.whyCode ?? null, finishMs]
    if (this.#state === 'dialling') this.#dialling.abort(new Error('the placement was abandoned'))
    else this.#send(this.#end)
  }

  /** Drops the message while the hosting root is unreachable. Every requester has its own timeout. */
  pass(message: ParentRequest): void {
    this.#send([PASS, message])
  }

  async #requestSpawn(): Promise<void> {
    const { order, placement } = this.#options
    try {
      const wire = await this.#open()
      if (this.#end !== undefined) {
        wire.abort(new Error('the placement was abandoned'))
        throw new Error('the placement was abandoned')
      }
      this.#attach(wire)
      this.#state = 'asked'
      this.#checkedAt = meshTime()
      this.#receivedAt = this.#checkedAt
      this.#watch = startMeshInterval(order.beatMs, () => this.#checkSilence())
      this.#send([SPAWN, placement, order])
    } catch (error) {
      this.#refuse('unreachable', whyUnreachable(error))
    }
  }

  async #open(): Promise<Wire> {
    const options = this.#options
    return await withLoopTimeout(options.dialMs, async (signal) => await options.openWire(signal), {
      signal: this.#dialling.signal,
      // After a lost connection, fresh dials find the hosting root sooner.
      keepWaiting: () => this.#state === 'dialling' && options.isBusy(),
    })
  }

  #attach(wire: Wire): void {
    const stream: FrameStream = new FrameStream(wire, {
      onFrame: (frame) => {
        if (this.#stream === stream) this.#receive(frame)
      },
      onClose: () => {
        if (this.#stream !== stream) return
        this.#stream = undefined
        if (this.#state !== 'over') void outsideScopes(async () => await this.#reconnect())
      },
    })
    this.#stream = stream
  }

  #send(frame: unknown): void {
    try {
      this.#stream?.send(frame)
    } catch (error) {
      this.#stream?.abort(error as Error)
    }
  }

  #receive(wire: unknown): void {
    const frame = parseHostFrame(wire)
    this.#receivedAt = meshTime()
    switch (frame.type) {
      case ACCEPTED:
        if (this.#state !== 'asked') return
        this.#state = 'accepted'
        this.#events.onAccepted(frame.pid)
        return
      case REFUSED:
        if (this.#state === 'asked') this.#refuse(frame.code, frame.why)
        else this.#lose(`its hosting root ${this.#options.host.name} no longer has a record of it`, ORPHANS_GONE_MS)
        return
      case BEAT:
        this.#send([BEAT_BACK, frame.beat])
        return
      case TOLD:
        if (frame.number !== this.#lastEvent + 1) return
        this.#lastEvent = frame.number
        if (frame.event.type === 'exited') this.#finish()
        this.#events.onEvent(frame.event)
        return
      case PASSED:
        this.#events.onPassed(frame.message)
        return
      case OUTPUT:
        this.#events.onOutput(frame.fd, frame.bytes)
    }
  }

  /** Probes or gives up on a hosting root that has been silent for too long. */
  #checkSilence(): void {
    const { order, host } = this.#options
    const now = meshTime()
    // Heartbeats that came while this process was blocked have not been read yet.
    const blockedMs = now - this.#checkedAt - order.beatMs
    if (blockedMs >= BLOCKED_MS) this.#receivedAt = Math.min(now, this.#receivedAt + blockedMs)
    this.#checkedAt = now
    if (debugHooks?.isPaused(host.id) === true) this.#receivedAt = now
    const silentMs = now - this.#receivedAt
    const causes =
      this.#refusals >= HOST_REFUSALS
        ? 'it refuses connections: it has ended, or a firewall rejects them'
        : SILENCE_CAUSES
    if (silentMs > order.lostAfterMs)
      this.#lose(
        `nothing was received from its hosting root ${host.name} for ${order.lostAfterMs} ms (${causes})`,
        Math.max(0, goneAfterMs(order, order.graceMs) - silentMs),
      )
    else if (silentMs > order.lostAfterMs / 2 && !this.#probing) void outsideScopes(async () => await this.#probe())
  }

  /** Closes an unresponsive connection, on which TCP would keep retrying for about 15 minutes. */
  async #probe(): Promise<void> {
    this.#probing = true
    try {
      await this.#options.abortUnresponsive(this.#options.order.beatMs)
    } finally {
      this.#probing = false
    }
  }

  async #reconnect(): Promise<void> {
    if (this.#reconnecting) return
    this.#reconnecting = true
    const { host, order, placement } = this.#options
    for (let failures = 0; this.#state !== 'over'; failures++) {
      if (this.#options.hasExited()) return this.#lose(`its hosting root ${host.name} has ended`, ORPHANS_GONE_MS)
      try {
        const wire = await this.#open()
        if (this.#isOver) return wire.abort(new Error('the placement was abandoned'))
        this.#reconnecting = false
        this.#refusals = 0
        this.#attach(wire)
        this.#send([RESUME, placement, this.#lastEvent])
        if (this.#end !== undefined) this.#send(this.#end)
        return
      } catch (error) {
        this.#refusals = outcomeOf(error) === 'refused' ? this.#refusals + 1 : 0
      }
      await this.#pause(backoffMs(failures, FIRST_PAUSE_MS, order.beatMs))
    }
  }

  /** A getter, so that TypeScript does not keep `#state` narrowed across awaits. */
  get #isOver(): boolean {
    return this.#state === 'over'
  }

  async #pause(ms: number): Promise<void> {
    const over = Promise.withResolvers<void>()
    this.#wake = over.resolve
    await waitAtMost(ms, over.promise, { timer: startMeshTimer })
  }

  #refuse(code: RefusalCode | 'unreachable', why: string): void {
    if (this.#isOver) return
    this.#finish()
    this.#events.onRefused(code === 'unknown' ? 'unreachable' : code, why)
  }

  /** A hosting root that never answered the request may have started the actor all the same. */
  #lose(how: string, goneInMs: number): void {
    if (this.#isOver) return
    this.#finish()
    this.#events.onLost(how, goneInMs)
  }

  #finish(): void {
    this.#state = 'over'
    stopTimer(this.#watch)
    this.#wake?.()
    this.#stream?.close()
    this.#stream = undefined
    this.#dialling.abort(new Error('the placement has ended'))
  }
}

function whyUnreachable(error: unknown): string {
  if (error instanceof Error && error.name === 'UnsupportedProtocolError')
    return 'it does not host actors (allowSpawn is off)'
  return `it cannot be reached (${describeError(error).slice(0, 200)})`
}
