import type { Connection, Libp2p } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { areaLog } from '../../actor/log.ts'
import { addNewest } from '../../async/bounded.ts'
import { describeError } from '../../errors/errors.ts'
import { outsideScopes } from '../../scopes/cancel-scope.ts'
import { LoopTimer } from '../../scopes/loop-timer.ts'
import { onAbort } from '../../scopes/on-abort.ts'
import { carriersTo, onDemand, punched } from '../connections/connection-kinds.ts'
import { isRefusal, NoRoute } from '../connections/dial-refusal.ts'
import { DIAL_TIMEOUT_MS, type Dialling, type Libp2pComponents } from '../connections/dialling.ts'
import { bestOf } from '../connections/duplicate-connections.ts'
import { isRelayed, relayPeerOf } from '../connections/multiaddrs.ts'
import type { Found, PeerRecords } from '../connections/peer-records.ts'
import type { StreamHandlers } from '../stream-handlers.ts'
import type { RouteParts } from './carriers.ts'
import { type Attempt, hasJustClosed, nextAttempt, refusalSuggestsDeath } from './next-attempt.ts'
import { type RelayHistory, ROUTE_PROTOCOL, type RouteMap, type SearchWidth } from './route-map.ts'

/** How long a dial may go unanswered before a relay is tried beside it. @limit Connections */
const RELAY_AFTER_MS = 500
const MAX_RECENT_RELAYS = 2
/** On-demand connections with one peer that may be about to open. */
const MAX_EXPECTED = 32

/**
 * Falls back to a relay when a peer cannot be dialled. The code that finds routes and serves them loads on first use.
 */
export class Routes implements RelayHistory {
  readonly recent = new Set<string>()
  readonly #node: Libp2p
  readonly #dialling: Dialling
  readonly #peers: PeerRecords
  readonly #parts: Libp2pComponents
  readonly #handlers: Pick<StreamHandlers, 'handle'>
  readonly #closing = new AbortController()
  /** Aborts when the searches so far are out of date, or the actor stops. */
  #current = new AbortController()
  #route: RouteParts | undefined

  constructor(node: Libp2p, dialling: Dialling, parts: Libp2pComponents, handlers: Pick<StreamHandlers, 'handle'>) {
    this.#node = node
    this.#dialling = dialling
    this.#peers = dialling.peers
    this.#parts = parts
    this.#handlers = handlers
    node.addEventListener('connection:open', ({ detail }) => this.#onOpen(detail))
    node.addEventListener('connection:close', ({ detail }) => this.#noteRoute(detail, performance.now()))
  }

  /** Until this is called, peers are only dialled. */
  start(map: RouteMap): void {
    const expect: RouteParts['expect'] = (direction, relay, peer) =>
      addNewest(this.#peers.of(peer).expected, `${direction} ${relay}`, MAX_EXPECTED)
    const route = { node: this.#node, dialling: this.#dialling, parts: this.#parts, map, expect, history: this }
    this.#route = route
    map.onUp?.((peer) => this.#onUp(peer))
    this.#dialling.fallBackTo(async (peer, dial, isCall) => await this.#dialOrRelay(route, peer, dial, isCall))
    void this.#handlers.handle(ROUTE_PROTOCOL, (stream, asker) => {
      const serve = async (): Promise<void> =>
        await (await import('./serve-routes.ts')).serveRoute(route, stream, asker, this.#closing.signal)
      outsideScopes(serve).catch((error: Error) => stream.abort(error))
    })
  }

  close(): void {
    this.#closing.abort(new Error('the actor is stopping'))
    this.#current.abort(this.#closing.signal.reason)
  }

  carrierTo(peer: string): Connection | undefined {
    return bestOf(carriersTo(this.#node, peerIdFromString(peer)), this.#node.peerId)
  }

  relayTo(peer: string): string | undefined {
    const relayed = this.#node.getConnections(peerIdFromString(peer)).find((connection) => onDemand.has(connection))
    return relayed && relayPeerOf(relayed.remoteAddr.toString())
  }

  askedInVain(peer: string): readonly string[] {
    return this.#peers.find(peer)?.failure?.asked ?? []
  }

  /** Why the last search found no route to a peer; undefined if it has been connected since, or was never sought. */
  whyNone(peer: string): string | undefined {
    return this.#peers.find(peer)?.failure?.text
  }

  /** Whether a peer's port has refused a dial, and no relay has said yet whether it reaches the peer. */
  isCheckingRefusal(peer: string): boolean {
    return this.#peers.find(peer)?.running.has('refusalCheck') === true && !this.#dialling.isAccepted(peer)
  }

  /**
   * Looks for a way around a silent connection. Returns whether the peer answers through a relay.
   *
   * @param unless a new dial. If the peer's system accepts it, the link works, and the peer is at most busy.
   */
  async bypass(connection: Connection, unless?: Promise<unknown>): Promise<boolean> {
    const peer = connection.remotePeer.toString()
    if (this.#route?.map.mayBeRemote(peer) !== true) return false
    if (unless !== undefined && !(await this.#needsRelay(peer, unless))) return false
    const found = await this.#search(this.#route, peer, true)
    return isConnection(found) && onDemand.has(found)
  }

  async #dialOrRelay(route: RouteParts, peer: string, dial: Promise<Connection>, isCall: boolean): Promise<Connection> {
    if (!(await this.#needsRelay(peer, dial)) || this.#nextAttempt(route, peer, isCall) === 'dial') return await dial
    const search = this.#search(route, peer, isCall)
    const afterFailure = async (error: unknown): Promise<Found> => {
      if (isRefusal(error)) void this.#peers.of(peer).share('refusalCheck', async () => await search)
      return await search
    }
    const first = await Promise.race([dial.catch(afterFailure), search])
    if (isConnection(first)) return first
    try {
      return await this.#dialOrReturnedRelay(route, peer, dial)
    } catch (cause) {
      if (first === undefined) throw cause
      if (isRefusal(cause) && refusalSuggestsDeath(this.#peers.of(peer), first)) throw cause
      throw new NoRoute(first.text, { cause })
    }
  }

  /** Waits for a dial after a failed search, and searches again if a relay returns meanwhile. */
  async #dialOrReturnedRelay(route: RouteParts, peer: string, dial: Promise<Connection>): Promise<Connection> {
    const { promise, resolve, reject } = Promise.withResolvers<Connection>()
    let search: Promise<void> | undefined
    const searchAgain = async (): Promise<void> => {
      const found = await this.#joinSearch(route, peer, 'any')
      if (isConnection(found)) resolve(found)
    }
    const unlink = onAbort([this.#current.signal], () => {
      search = searchAgain()
    })
    dial.then(resolve, async (error: unknown) => {
      await search
      reject(error)
    })
    return await promise.finally(unlink)
  }

  /** Waits until a dial has failed, or is late although the peer's system has not accepted it. */
  async #needsRelay(peer: string, dial: Promise<unknown>): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const start = performance.now()
    const isAccepted = (): boolean => this.#dialling.isAccepted(peer)
    const timer = new LoopTimer(RELAY_AFTER_MS, () => resolve(true), isAccepted).unref()
    dial.then(
      () => resolve(false),
      // Only an accepted dial is still waited for at its timeout. Its peer is busy, and would be so through a relay.
      (error: unknown) => resolve(isRefusal(error) || performance.now() - start < DIAL_TIMEOUT_MS / 2),
    )
    return await promise.finally(() => timer.stop())
  }

  async #search(route: RouteParts, peer: string, isCall: boolean): Promise<Found> {
    if (isCall) await route.map.whenKnown(peer)
    const attempt = this.#nextAttempt(route, peer, isCall)
    if (attempt === 'dial') return undefined
    if (attempt === 'fail') return this.#peers.of(peer).failure
    const found = await this.#joinSearch(route, peer, attempt)
    const isPartial = !isConnection(found) && found?.isPartial === true
    return isPartial && isCall ? await this.#joinSearch(route, peer, 'any') : found
  }

  #nextAttempt({ map }: RouteParts, peer: string, isCall: boolean): Attempt {
    const [mayBeRemote, isOverloaded] = [map.mayBeRemote(peer), map.isOverloaded?.() === true]
    const isSuspect = map.isSuspect?.(peer) === true
    return nextAttempt(this.#peers.of(peer), { now: performance.now(), isCall, mayBeRemote, isOverloaded, isSuspect })
  }

  async #joinSearch(route: RouteParts, peer: string, width: SearchWidth): Promise<Found> {
    return await this.#peers.of(peer).share('search', async () => await this.#find(route, peer, width))
  }

  async #find(route: RouteParts, peer: string, width: SearchWidth): Promise<Found> {
    const isAfterClose = hasJustClosed(this.#peers.of(peer), performance.now())
    try {
      const { findRoute } = await import('./find-route.ts')
      const { signal } = this.#current
      const found = await findRoute(route, peer, width, signal)
      if (signal !== this.#current.signal && !isConnection(found)) return await this.#find(route, peer, width)
      if (found === undefined || isConnection(found)) return found
      const failure = { ...found, isAfterClose, at: performance.now() }
      this.#peers.of(peer).failure = failure
      return failure
    } catch (error) {
      // Loading needs a free file descriptor.
      areaLog('node').warn(`no relay can be sought for ${peer.slice(-8)}: ${describeError(error)}`)
      return undefined
    }
  }

  /** The searches that began while a relay was restarting have left it out, so they begin again. */
  #onUp(peer: string): void {
    if (!this.recent.has(peer) || this.#closing.signal.aborted) return
    const outdated = this.#current
    this.#current = new AbortController()
    this.#peers.forgetFailures()
    outdated.abort(new Error('a relay has returned'))
  }

  #onOpen(connection: Connection): void {
    if (this.#route === undefined) return
    const record = this.#peers.of(connection.remotePeer.toString())
    const relay = relayPeerOf(connection.remoteAddr.toString())
    record.failure = undefined
    this.#noteRoute(connection)
    if (relay === undefined || !record.expected.delete(`${connection.direction} ${relay}`)) return
    onDemand.add(connection)
    addNewest(this.recent, relay, MAX_RECENT_RELAYS)
  }

  /** Call it also at the close, because hole punching marks a connection only after it has opened. */
  #noteRoute(connection: Connection, closedAt = -Infinity): void {
    if (this.#route === undefined) return
    const address = connection.remoteAddr.toString()
    const isIndirect = isRelayed(address) || punched.has(connection)
    const kind = isIndirect ? 'indirect' : address.startsWith('/unix/') ? 'local' : 'dialled'
    this.#peers.of(connection.remotePeer.toString()).lastRoute = { kind, closedAt }
  }
}

function isConnection(found: Found): found is Connection {
  return found !== undefined && 'remotePeer' in found
}
