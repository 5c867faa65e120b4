import type { Connection, Libp2p, PeerId, Stream } from '@libp2p/interface'
import { areaLog } from '../../actor/log.ts'
import { setNewest } from '../../async/bounded.ts'
import { waitAtMost } from '../../async/wait-at-most.ts'
import { describeError } from '../../errors/errors.ts'
import { outsideScopes } from '../../scopes/cancel-scope.ts'
import { stopTimer } from '../../scopes/clock.ts'
import { withLoopTimeout } from '../../scopes/loop-timer.ts'
import { type MeshTimer, startMeshInterval } from '../../scopes/mesh-clock.ts'
import { onDemand } from './connection-kinds.ts'
import type { Dialling } from './dialling.ts'
import { hasReservation } from './duplicate-connections.ts'
import { ipOf } from './local-interfaces.ts'
import { isRelayed, withoutPeer } from './multiaddrs.ts'

/** A stream of this protocol asks the peer whether the connection may close. */
export const IDLE_PROTOCOL = '/greenroom/idle/1'
/** The only message on that stream. From the peer it means "close it", and from the asker then "it stays". */
const SIGNAL = Uint8Array.of(1)
/** Checks in a row without use, after which a connection is idle. */
const IDLE_CHECKS = 2
/** Each closing makes a peer's next connection last this many times as long, so that regular calls do not each dial. */
const GROWTH = 4
/** Peers whose closings are remembered. @limit Internal */
const MAX_REMEMBERED_PEERS = 4_096
/** Milliseconds for the peer's answer, which may take a dial. @limit Internal */
const IDLE_ANSWER_MS = 15_000
/** How long a new call waits while its peer closes an idle connection. @limit Internal */
const IDLE_CLOSING_MS = 2_000
/** Gossip needs only the connections to neighbours, which have a stream of their own. */
const GOSSIP_PREFIX = '/meshsub/'

export interface IdlePolicy {
  /** Milliseconds without use before a connection is closed. It may take half as long again. */
  readonly idleMs: number
  /** The most times `idleMs` for a peer that has needed its connection again. Default: 16. */
  readonly maxFactor?: number
  /** Whether a peer stays connected in any case. */
  keeps(peer: string): boolean
  /** Whether the mesh has many relays that would lead to a peer which cannot be dialled. */
  mayRelay?(): boolean
}

/** The streams of calls, which stay open between calls. */
export interface IdleLanes {
  readonly protocol: string
  /** The bytes that have passed in both directions so far. */
  bytesWith(peer: string): number
  /** Whether this side has a call to the peer under way. */
  isCalling(peer: string): boolean
  close(peer: string): void
}

/** What is known of a peer while it is connected. */
interface Use {
  readonly id: PeerId
  readonly peer: string
  bytes: number
  idleChecks: number
  isAsking: boolean
  /** A peer that asks many times at once must not cause as many dials. */
  isDialling: boolean
  /** Set if the peer is no actor, or this side cannot dial it. */
  staysOpen: boolean
}

/**
 * Closes the connections to peers that carry nothing. The next call dials again.
 *
 * The dialler asks, and the peer agrees only if it has no call either and can dial back: behind a firewall, this
 * connection may be its only way to call. After agreeing, the peer closes its lane and waits for the outcome. The
 * dialler then closes the connection, unless a stream has appeared since it asked. So no call is ever cut off.
 */
export class IdleConnections {
  readonly #node: Libp2p
  readonly #dialling: Dialling
  readonly #byPeer: () => Iterable<readonly Connection[]>
  readonly #uses = new Map<string, Use>()
  /** By peer: how many times `idleMs` its connection lasts. */
  readonly #factors = new Map<string, number>()
  #lanes: IdleLanes | undefined
  #policy: IdlePolicy | undefined
  #timer: MeshTimer | undefined

  /** @param byPeer lists each peer's connections */
  constructor(node: Libp2p, dialling: Dialling, byPeer: () => Iterable<readonly Connection[]>) {
    this.#node = node
    this.#dialling = dialling
    this.#byPeer = byPeer
  }

  followLanes(lanes: IdleLanes): void {
    this.#lanes = lanes
  }

  /** Until this is called, every connection stays open. */
  start(policy: IdlePolicy): void {
    this.#policy = policy
    this.#timer = outsideScopes(() => startMeshInterval(policy.idleMs / IDLE_CHECKS, () => this.#check()))
    if ('unref' in this.#timer) this.#timer.unref()
    this.#node.addEventListener('peer:disconnect', ({ detail }) => this.#uses.delete(detail.toString()))
    void this.#node.handle(IDLE_PROTOCOL, (stream, connection) => {
      outsideScopes(async () => await this.#answer(stream, connection)).catch((error: Error) => stream.abort(error))
    })
  }

  close(): void {
    stopTimer(this.#timer)
    this.#uses.clear()
  }

  #check(): void {
    for (const connections of this.#byPeer()) {
      const [first] = connections
      if (first === undefined) continue
      const use = this.#useOf(first.remotePeer)
      use.idleChecks = this.#isUnused(use) ? use.idleChecks + 1 : 0
      use.bytes = this.#lanes?.bytesWith(use.peer) ?? 0
      const dialled = connections.find(({ direction }) => direction === 'outbound')
      const isIdle = use.idleChecks >= IDLE_CHECKS * (this.#factors.get(use.peer) ?? 1)
      if (dialled !== undefined && isIdle && !use.isAsking) void this.#tryToClose(use, dialled)
    }
  }

  #useOf(id: PeerId): Use {
    const peer = id.toString()
    return this.#uses.getOrInsertComputed(peer, () => ({
      id,
      peer,
      bytes: -1,
      idleChecks: 0,
      isAsking: false,
      isDialling: false,
      staysOpen: false,
    }))
  }

  /** Whether nothing has used a peer's connections since the last check, and nothing depends on them. */
  #isUnused({ id, peer, bytes, staysOpen }: Use): boolean {
    const lanes = this.#lanes
    if (staysOpen || lanes === undefined || lanes.bytesWith(peer) !== bytes || this.#policy!.keeps(peer)) return false
    const isPassive = ({ protocol }: Stream): boolean =>
      protocol === lanes.protocol || protocol === IDLE_PROTOCOL || protocol.startsWith(GOSSIP_PREFIX)
    const isSpare = (connection: Connection): boolean =>
      connection.streams.every(isPassive) && (onDemand.has(connection) || !isRelayed(connection.remoteAddr.toString()))
    return this.#node.getConnections(id).every(isSpare) && !lanes.isCalling(peer) && !hasReservation(this.#node, id)
  }

  async #tryToClose(use: Use, connection: Connection): Promise<void> {
    use.isAsking = true
    try {
      await this.#ask(use, connection)
    } catch (error) {
      if ((error as Error).name === 'UnsupportedProtocolError') use.staysOpen = true
      areaLog('node').debug(`the idle connection to ${use.peer.slice(-8)} stays open: ${describeError(error)}`)
    }
    use.isAsking = false
    use.idleChecks = 0
  }

  async #ask(use: Use, connection: Connection): Promise<void> {
    if (!(await this.#canDial(use))) return
    const known = new Set(this.#streamsOf(use))
    const stream = await withLoopTimeout(IDLE_ANSWER_MS, (signal) => connection.newStream(IDLE_PROTOCOL, { signal }))
    known.add(stream)
    const isAgreed = await waitAtMost(IDLE_ANSWER_MS, nextSignal(stream))
    if (isAgreed !== true) return stream.abort(new Error('the peer has not agreed'))
    // A peer that has waited too long may have opened a lane again, and its call may be on the way.
    if (this.#isUnused(use) && this.#streamsOf(use).every((one) => known.has(one))) {
      this.#lanes?.close(use.peer)
      this.#disconnect(use)
      this.#noteClosing(use)
    } else {
      stream.send(SIGNAL)
      await stream.close()
    }
  }

  async #answer(stream: Stream, connection: Connection): Promise<void> {
    const use = this.#uses.get(connection.remotePeer.toString())
    const isKept = nextSignal(stream)
    const mayClose = use !== undefined && this.#isUnused(use) && (await this.#canDial(use)) && this.#isUnused(use)
    if (!mayClose) return stream.abort(new Error('the connection is still needed'))
    stream.send(SIGNAL)
    this.#lanes?.close(use.peer)
    this.#dialling.pauseUntil(use.peer, this.#awaitOutcome(use, connection, isKept))
    await isKept
    await stream.close()
  }

  async #awaitOutcome(use: Use, connection: Connection, isKept: Promise<boolean>): Promise<void> {
    const closed = new Promise((resolve) => connection.addEventListener('close', resolve, { once: true }))
    const decided = isKept.then(async (kept) => kept || (await closed))
    await waitAtMost(IDLE_CLOSING_MS, decided)
    if (connection.status === 'open') return
    this.#noteClosing(use)
    // The peer may not have seen the connection that proved its address yet.
    if (this.#streamsOf(use).length === 0) this.#disconnect(use)
  }

  #noteClosing({ peer }: Use): void {
    const { maxFactor = GROWTH ** 2 } = this.#policy!
    const factor = Math.min(maxFactor, GROWTH * (this.#factors.get(peer) ?? 1))
    setNewest(this.#factors, peer, factor, MAX_REMEMBERED_PEERS)
  }

  /** Dials the peer, unless it is no actor, or a connection already shows that its addresses or a relay work. */
  async #canDial(use: Use): Promise<boolean> {
    const addresses = this.#dialling.addressesOf(use.peer)?.map(withoutPeer)
    const connections = this.#node.getConnections(use.id)
    const isProof = ({ direction, remoteAddr }: Connection): boolean =>
      direction === 'outbound' && addresses?.includes(withoutPeer(remoteAddr)) === true
    if (addresses === undefined || connections.some(isProof)) return true
    if (connections.some((connection) => onDemand.has(connection))) return true
    // A former neighbour that was never called, and is behind no NAT, is like any root that was never connected.
    const isListed = ({ remoteAddr }: Connection): boolean => addresses.map(ipOf).includes(ipOf(remoteAddr.toString()))
    if (use.bytes === 0 && connections.every(isListed) && this.#policy!.mayRelay?.() === true) return true
    if (use.isDialling) return false
    use.isDialling = true
    try {
      await this.#dialling.dialAgain(connections[0]!)
      return true
    } catch (error) {
      areaLog('node').debug(`${use.peer.slice(-8)} cannot be dialled, so it stays connected: ${describeError(error)}`)
      use.staysOpen = true
      return false
    } finally {
      use.isDialling = false
    }
  }

  /** Aborts, because a graceful close would take streams for a while and then reset them. Nothing is left to flush. */
  #disconnect({ id }: Use): void {
    // A copy, because libp2p may return the list from which it removes closed connections.
    const connections = this.#node.getConnections(id).slice()
    for (const connection of connections) connection.abort(new Error('the connection is idle'))
  }

  #streamsOf({ id }: Use): Stream[] {
    return this.#node.getConnections(id).flatMap(({ streams }) => streams)
  }
}

/** Resolves with true when the peer sends its message, and with false if the stream ends first. */
async function nextSignal(stream: Stream): Promise<boolean> {
  if (stream.status !== 'open') return false
  return await new Promise((resolve) => {
    stream.addEventListener('message', () => resolve(true), { once: true })
    stream.addEventListener('close', () => resolve(false), { once: true })
  })
}
