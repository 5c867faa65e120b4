import { setTimeout as delay } from 'node:timers/promises'
import type { Connection, Libp2p, PeerId, Stream } from '@libp2p/interface'
import { areaLog } from '../../actor/log.ts'
import { describeError } from '../../errors/errors.ts'
import { outsideScopes } from '../../scopes/cancel-scope.ts'
import { socketOf } from '../libp2p-internals/connection-fields.ts'
import type { NetworkOptions } from '../network-options.ts'
import { onDemand } from './connection-kinds.ts'
import { answers } from './unresponsive-connections.ts'
import { withLoopTimeout } from '../../scopes/loop-timer.ts'
import { isRelayed, relayedBy } from './multiaddrs.ts'

/** Marks a temporary connection on which a relay reports the dialler's address: see nat/observed-ports.ts. */
export const OBSERVED_ADDRESS_PROTOCOL = '/greenroom/seen/1'

/**
 * Milliseconds before a duplicate connection is handled. A peer that has just connected is about to make calls.
 * @limit Internal
 */
export const SETTLE_MS = 1_000
/** Milliseconds before an unanswered probe is repeated. Meanwhile both connections stay open. @limit Internal */
const ANSWER_MS = 60_000
/** Milliseconds before each further attempt to move the streams that are still on a duplicate. */
const MOVE_AGAIN_MS = [3_000, 10_000, 30_000]

/**
 * An open stream of this protocol marks a connection as retired. It is needed when one side dialled both connections,
 * because the two sides may list them in different orders.
 */
const SURPLUS_PROTOCOL = '/greenroom/surplus/1'
/** In one direction, before a new connection replaces the old. @limit Internal */
// Noise ends a connection after 2^32 frames, and hides its count. A frame has at least 30 bytes, so this leaves about
// half of them for the streams that are still open.
export const RENEW_AFTER_BYTES = 2 ** 36
/** The side that accepted a connection may be unable to dial, so it waits a little longer for the other. */
const ACCEPTED_FACTOR = 1.25
const CHECK_MS = 30_000

/**
 * Picks the connection that both sides will use. Prefers a direct one, then one that is not retired, then one dialled
 * by the lower peer id.
 */
export function bestOf(connections: readonly Connection[], self: PeerId): Connection | undefined {
  const [first] = connections
  if (first === undefined || connections.length === 1) return first
  const direct = connections.filter(isForCalls)
  const usable = connections.every((connection) => onDemand.has(connection)) ? connections : direct
  const kept = usable.filter((connection) => !isRetired(connection))
  const direction = self.toString() < first.remotePeer.toString() ? 'outbound' : 'inbound'
  return (
    kept.find((connection) => connection.direction === direction) ??
    kept[0] ??
    usable[0] ??
    connections.find((connection) => !onDemand.has(connection))
  )
}

/** Moves this side's streams to another connection to the same peer. */
type Move = (to: Connection) => unknown

/**
 * Keeps one connection per peer. Duplicates arise when both sides dial at once, one dials several addresses, or a direct
 * connection follows an on-demand one.
 *
 * Each side moves its streams to the preferred connection, and the dialler closes the duplicate when it is idle. Two
 * probes ensure that nothing is in flight by then. An answer on the preferred connection shows that the peer opens no
 * more streams on the duplicate. A later answer on the duplicate shows that its earlier streams have arrived.
 */
export class DuplicateConnections {
  readonly #node: Libp2p
  readonly #closing = new AbortController()
  readonly #moves = new Map<string, Move>()
  readonly #retiring = new WeakSet<Connection>()

  constructor(node: Libp2p) {
    this.#node = node
    node.addEventListener('connection:open', this.#onChange)
    node.addEventListener('connection:close', this.#onChange)
    void node.handle(SURPLUS_PROTOCOL, (stream, connection) => {
      // The dialler removes the mark if the preferred connection closes.
      stream.addEventListener('close', () => this.#check(connection.remotePeer), { once: true })
      if (!this.#retiring.has(connection)) void outsideScopes(async () => await this.#retire(connection))
    })
  }

  /** Registers how to move the long-lived streams of these protocols. Other streams are left to finish. */
  moveBy(protocols: readonly string[], move: Move): void {
    for (const protocol of protocols) this.#moves.set(protocol, move)
  }

  /** Retires a connection in favour of a new one, which `dial` opens. Streams that cannot move keep it open. */
  async replace(connection: Connection, dial: () => Promise<unknown>): Promise<void> {
    if (!isForCalls(connection) || hasReservation(this.#node, connection.remotePeer)) return
    await markRetired(connection)
    if (isRetired(connection) && this.#bestFor(connection) === connection) await dial()
  }

  close(): void {
    this.#node.removeEventListener('connection:open', this.#onChange)
    this.#node.removeEventListener('connection:close', this.#onChange)
    this.#closing.abort(new Error('the actor is stopping'))
  }

  readonly #onChange = ({ detail: { remotePeer } }: CustomEvent<Connection>): void => this.#check(remotePeer)

  #check(peer: PeerId): void {
    if (this.#node.getConnections(peer).length > 1) void outsideScopes(async () => await this.#settle(peer))
  }

  async #settle(peer: PeerId): Promise<void> {
    await this.#pause(SETTLE_MS)
    const connections = this.#node.getConnections(peer).filter((one) => !this.#retiring.has(one))
    await Promise.all(connections.map(async (connection) => await this.#retire(connection)))
  }

  async #retire(connection: Connection): Promise<void> {
    this.#retiring.add(connection)
    for (;;) {
      const preferred = this.#replacementFor(connection)
      if (preferred === undefined) break
      // The older connection may lead to an address that the peer has left.
      if (!(await answers(preferred, ANSWER_MS))) continue
      if (connection.direction === 'outbound' && preferred.direction === 'outbound' && !(await markRetired(connection)))
        continue
      if (!(await answers(connection, ANSWER_MS))) continue
      // A probe also succeeds when its connection closes, so check again.
      if (this.#replacementFor(connection) !== preferred) continue
      const ended = untilClosed(preferred)
      this.#move(ownStreams(connection), preferred)
      void this.#moveRest(connection, preferred)
      if (connection.direction === 'inbound') break
      // If the preferred connection closes, the long-lived streams move back and never finish.
      await Promise.race([Promise.all(inUse(connection).map(untilClosed)), ended])
      if (inUse(connection).length === 0 && this.#replacementFor(connection) === preferred)
        await connection.close().catch((error: Error) => connection.abort(error))
    }
    if (this.#bestFor(connection) === connection) unmark(connection)
    this.#retiring.delete(connection)
  }

  /** The connection that replaces this one, if any. */
  #replacementFor(connection: Connection): Connection | undefined {
    const { remotePeer, status } = connection
    if (this.#closing.signal.aborted || status !== 'open') return undefined
    if (!isForCalls(connection) && !onDemand.has(connection)) return undefined
    const preferred = this.#bestFor(connection)
    // A relay reservation ends with the connection that it was made on.
    return preferred === connection || hasReservation(this.#node, remotePeer) ? undefined : preferred
  }

  #bestFor({ remotePeer }: Connection): Connection | undefined {
    return bestOf(this.#node.getConnections(remotePeer).filter(isOpen), this.#node.peerId)
  }

  #move(streams: readonly Stream[], to: Connection): void {
    for (const move of new Set(streams.map(({ protocol }) => this.#moves.get(protocol)))) move?.(to)
  }

  /** On a busy machine, a move can time out, or miss a stream that was still opening. */
  async #moveRest(connection: Connection, preferred: Connection): Promise<void> {
    for (const ms of MOVE_AGAIN_MS) {
      await this.#pause(ms)
      if (this.#replacementFor(connection) !== preferred) return
      const unmoved = ownStreams(connection).filter(({ writeStatus }) => writeStatus === 'writable')
      this.#move(unmoved, preferred)
    }
  }

  async #pause(ms: number): Promise<void> {
    // It rejects only when the actor stops, and then no connection has a replacement.
    await delay(ms, undefined, { signal: this.#closing.signal, ref: false }).catch(() => {})
  }
}

function ownStreams({ streams }: Connection): Stream[] {
  return streams.filter(({ direction }) => direction === 'outbound')
}

/** Excludes relayed connections, and the temporary ones that discover a port's public address. */
function isForCalls({ remoteAddr, streams }: Connection): boolean {
  return !isRelayed(remoteAddr.toString()) && !streams.some(({ protocol }) => protocol === OBSERVED_ADDRESS_PROTOCOL)
}

function isRetired({ streams }: Connection): boolean {
  return streams.some(({ protocol }) => protocol === SURPLUS_PROTOCOL)
}

/** Asks the peer to open no more streams on a connection. Returns false on a timeout. */
async function markRetired(connection: Connection): Promise<boolean> {
  if (isRetired(connection)) return true
  return await withLoopTimeout(ANSWER_MS, async (signal) => {
    // A peer without this protocol keeps using its oldest connection.
    await connection.newStream(SURPLUS_PROTOCOL, { signal }).catch(() => {})
    return !signal.aborted
  })
}

function unmark({ streams }: Connection): void {
  const marks = streams.filter(({ protocol, direction }) => protocol === SURPLUS_PROTOCOL && direction === 'outbound')
  for (const mark of marks) mark.abort(new Error('the connection stays'))
}

function inUse({ streams }: Connection): Stream[] {
  return streams.filter(({ protocol }) => protocol !== SURPLUS_PROTOCOL)
}

function isOpen({ status }: Connection): boolean {
  return status === 'open'
}

async function untilClosed(one: Pick<EventTarget, 'addEventListener'>): Promise<void> {
  await new Promise((resolve) => one.addEventListener('close', resolve, { once: true }))
}

/** Whether either of two connected actors holds a relay reservation at the other. */
export function hasReservation(node: Libp2p, peer: PeerId): boolean {
  const { relay } = node.services as { readonly relay?: { readonly reservations: Pick<Set<PeerId>, 'has'> } }
  const at = relayedBy(`/p2p/${peer.toString()}`)
  return relay?.reservations.has(peer) === true || node.getMultiaddrs().some((one) => one.toString().includes(at))
}

export type RenewalOptions = Pick<NetworkOptions, 'renewAfterBytes' | 'connectionCheckMs'>

/** Calls `replace` for each connection that has carried too much, at every check until it has closed. */
export function renewConnections(
  node: Libp2p,
  replace: (connection: Connection) => Promise<void>,
  { renewAfterBytes = RENEW_AFTER_BYTES, connectionCheckMs = CHECK_MS }: RenewalOptions,
): void {
  const replacing = new WeakSet<Connection>()
  const renew = async (connection: Connection): Promise<void> => {
    replacing.add(connection)
    await replace(connection).catch((error: unknown) =>
      areaLog('node').debug(
        `could not renew the connection to ${connection.remoteAddr.toString()}: ${describeError(error)}`,
      ),
    )
    replacing.delete(connection)
  }
  const check = (): void => {
    for (const connection of node.getConnections()) {
      const { bytesRead = 0, bytesWritten = 0 } = socketOf(connection) ?? {}
      const limit = renewAfterBytes * (connection.direction === 'inbound' ? ACCEPTED_FACTOR : 1)
      if (Math.max(bytesRead, bytesWritten) >= limit && !replacing.has(connection)) void renew(connection)
    }
  }
  const timer = outsideScopes(() => setInterval(check, connectionCheckMs).unref())
  node.addEventListener('stop', () => clearInterval(timer), { once: true })
}
