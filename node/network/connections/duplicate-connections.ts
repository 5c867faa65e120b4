import { setTimeout as delay } from 'node:timers/promises'
import type { Connection, Libp2p, PeerId, Stream } from '@libp2p/interface'
import { outsideScopes } from '../../scopes/cancel-scope.ts'
import { answers } from './unresponsive-connections.ts'
import { loopTimeout } from '../../scopes/loop-timer.ts'
import { hasPlace, isRelayed, SEEN_PROTOCOL } from '../nat/relay.ts'

/** Milliseconds after which a second connection of a peer is looked at: whoever has just connected is about to call. */
export const SETTLE_MS = 1_000
/** Milliseconds that a peer has to answer over a connection: without an answer both stay. */
export const ANSWER_MS = 60_000

/** Open on a direct connection that its dialler leaves for another one of its own: the two ends may know those in another order. */
const SURPLUS_PROTOCOL = '/greenroom/surplus/1'

/**
 * The one of several connections to a peer that both ends use: a direct one if there is any, and of these the one that the lower
 * peer id has dialled and does not leave.
 */
export function bestOf(connections: readonly Connection[], self: PeerId): Connection | undefined {
  const [first] = connections
  if (first === undefined || connections.length === 1) return first
  const direct = connections.filter(isForCalls)
  const kept = direct.filter((connection) => !isLeft(connection))
  const direction = self.toString() < first.remotePeer.toString() ? 'outbound' : 'inbound'
  return kept.find((connection) => connection.direction === direction) ?? kept[0] ?? direct[0] ?? first
}

/** Lets streams that this end has opened go on over another connection to the same peer. */
type Move = (to: Connection) => unknown

/**
 * Leaves one direct connection to each peer, where both ends have dialled at the same moment, or one has at several addresses.
 *
 * Each end lets what it has opened go over to the one that stays. Whoever has dialled the other one ends it when nothing is left on
 * it. Nothing can be on its way then: the peer has answered over the one that stays, so it knows of it and opens nothing on the
 * other one any more; after that it has answered over the other one, and what it had opened there came before.
 */
export class SurplusConnections {
  readonly #node: Libp2p
  readonly #closing = new AbortController()
  readonly #moves = new Map<string, Move>()
  readonly #leaving = new WeakSet<Connection>()

  constructor(node: Libp2p) {
    this.#node = node
    node.addEventListener('connection:open', this.#onChange)
    node.addEventListener('connection:close', this.#onChange)
    void node.handle(SURPLUS_PROTOCOL, (stream, connection) => {
      // its dialler takes that back when the one that was to stay has ended
      stream.addEventListener('close', () => this.#look(connection.remotePeer), { once: true })
      if (!this.#leaving.has(connection)) void outsideScopes(async () => await this.#leave(connection))
    })
  }

  /** Says how the streams of some protocols move that last as long as their connection; others are waited for. */
  moveBy(protocols: readonly string[], move: Move): void {
    for (const protocol of protocols) this.#moves.set(protocol, move)
  }

  close(): void {
    this.#node.removeEventListener('connection:open', this.#onChange)
    this.#node.removeEventListener('connection:close', this.#onChange)
    this.#closing.abort(new Error('the actor ends'))
  }

  readonly #onChange = ({ detail: { remotePeer } }: CustomEvent<Connection>): void => this.#look(remotePeer)

  #look(peer: PeerId): void {
    // mostly there is one, of a peer that is just starting or has ended
    if (this.#node.getConnections(peer).length > 1) void outsideScopes(async () => await this.#settle(peer))
  }

  async #settle(peer: PeerId): Promise<void> {
    await delay(SETTLE_MS, undefined, { signal: this.#closing.signal, ref: false }).catch(() => {})
    const connections = this.#node.getConnections(peer).filter((one) => !this.#leaving.has(one))
    await Promise.all(connections.map(async (connection) => await this.#leave(connection)))
  }

  async #leave(connection: Connection): Promise<void> {
    this.#leaving.add(connection)
    for (;;) {
      const stays = this.#inPlaceOf(connection)
      // one that was dialled first may lead to where the peer no longer is
      if (stays === undefined || !(await answers(stays, ANSWER_MS))) break
      if (connection.direction === 'outbound' && stays.direction === 'outbound' && !(await markLeft(connection))) break
      if (!(await answers(connection, ANSWER_MS))) break
      // the end of one is an answer as well, and nothing goes over to what has ended
      if (this.#inPlaceOf(connection) !== stays) continue
      const ended = untilClosed(stays)
      this.#move(connection, stays)
      if (connection.direction === 'inbound') break
      // what has moved comes back when the other one ends, and lasts
      await Promise.race([Promise.all(inUse(connection).map(untilClosed)), ended])
      if (inUse(connection).length === 0 && this.#inPlaceOf(connection) === stays)
        await connection.close().catch((error: Error) => connection.abort(error))
    }
    if (this.#bestFor(connection) === connection) unmark(connection)
    this.#leaving.delete(connection)
  }

  /** The connection that makes another one needless. */
  #inPlaceOf(connection: Connection): Connection | undefined {
    const { remotePeer, status } = connection
    if (this.#closing.signal.aborted || status !== 'open' || !isForCalls(connection)) return undefined
    const stays = this.#bestFor(connection)
    // a place at a relay ends with the connection that it was given over
    return stays === connection || hasPlace(this.#node, remotePeer) ? undefined : stays
  }

  #bestFor({ remotePeer }: Connection): Connection | undefined {
    return bestOf(this.#node.getConnections(remotePeer).filter(isOpen), this.#node.peerId)
  }

  #move({ streams }: Connection, to: Connection): void {
    const own = streams.filter(({ direction }) => direction === 'outbound')
    for (const move of new Set(own.map(({ protocol }) => this.#moves.get(protocol)))) move?.(to)
  }
}

/** Whether it is direct, and not one that an actor has made to be seen from its port: that ends when the port is of no use. */
function isForCalls({ remoteAddr, streams }: Connection): boolean {
  return !isRelayed(remoteAddr.toString()) && !streams.some(({ protocol }) => protocol === SEEN_PROTOCOL)
}

function isLeft({ streams }: Connection): boolean {
  return streams.some(({ protocol }) => protocol === SURPLUS_PROTOCOL)
}

/** Tells the peer that nothing new is to go over a connection; false when nothing comes back. */
async function markLeft(connection: Connection): Promise<boolean> {
  if (isLeft(connection)) return true
  const signal = loopTimeout(ANSWER_MS)
  // one that does not know the protocol uses the connection that it knew first
  await connection.newStream(SURPLUS_PROTOCOL, { signal }).catch(() => {})
  return !signal.aborted
}

/** Takes that back. */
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
