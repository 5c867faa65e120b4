import type { Connection, Libp2p, Listener } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import type { BlockedPeers } from './blocked-peers.ts'
import { outsideScopes } from '../../scopes/cancel-scope.ts'
import { firstToAnswer } from './dial-race.ts'
import { forgetIfGone } from './peer-store-cleanup.ts'
import { PeerRecords } from './peer-records.ts'
import { MAX_HANDSHAKE_MS } from '../libp2p-internals/inbound-handshakes.ts'
import { Liveness } from './liveness.ts'
import { withLoopTimeout } from '../../scopes/loop-timer.ts'
import { onAbort, unlessAborted } from '../../scopes/on-abort.ts'
import { ipOf, isOwn, localInterfaces, reachOf } from './local-interfaces.ts'
import { isExternalAddress, isRelayed, withPeer } from './multiaddrs.ts'
import { bestOf } from './duplicate-connections.ts'
import { NoRoute } from './dial-refusal.ts'
import { type DialOptions, SharedDial, type StartDial } from './shared-dial.ts'

/** Milliseconds that a dial may take, handshake included, unless the peer's system has accepted it. */
export const DIAL_TIMEOUT_MS = 5_000
/** Milliseconds that an accepted dial may take, unless a call waits for a living peer. @limit Internal */
// A proxy may accept a connection and lose it, which only a new dial cures.
export const ACCEPTED_DIAL_MS = 30_000

/** Options passed on to the transport and the upgrader. */
export interface TransportDialOptions extends DialOptions {
  readonly localAddress?: string
  readonly localPort?: number
  /** Whether this side starts the handshakes; default true. */
  readonly initiator?: boolean
  /** At a relayed address, asks for the socket to be passed on, and fails instead of using the relay. */
  readonly directOnly?: boolean
  /** At a relayed address, uses the open connection to a relay that has agreed to carry this one. */
  readonly onDemand?: boolean
}

interface RaceOptions extends Pick<TransportDialOptions, 'directOnly'> {
  readonly signal?: AbortSignal | undefined
  /** Collects the addresses that accepted a connection and then were silent. */
  readonly stalled?: Set<string>
  /** Asked whenever the time is up. True starts it again. */
  readonly keepWaiting?: () => boolean
}

/** The libp2p components that we use directly. libp2p exposes them only to services. */
export interface Libp2pComponents {
  readonly addressManager: {
    getAddressesWithMetadata(): { readonly multiaddr: Multiaddr; readonly type: string; readonly verified: boolean }[]
    confirmObservedAddr(address: Multiaddr, options: { readonly type: 'transport' }): void
  }
  readonly transportManager: {
    dial(address: Multiaddr, options: TransportDialOptions): Promise<Connection>
    listen(addresses: Multiaddr[]): Promise<void>
    getListeners(): Listener[]
  }
  /** Loads the relay transport. Present only if the node started without it. */
  readonly loadRelay?: () => Promise<void>
  /** Makes this node relay to any connected peer, also one without a reservation. Loads the relay if needed. */
  readonly relayForAll: () => Promise<void>
  /** Lists each peer's connections. `getConnections()` would take quadratic time. */
  readonly connectionsByPeer: () => Iterable<readonly Connection[]>
}

/** The latest addresses of a peer; undefined when nothing is known of it. */
export type AddressBook = (peer: string) => readonly string[] | undefined
/**
 * Calls `giveUp` once a peer that was declared dead, before or during the dial, has had time to answer. Returns a
 * function that unsubscribes.
 */
type GiveUpPolicy = (peer: string, giveUp: () => void) => () => void

/** Leaves out the addresses at which a peer should not be dialled. */
type AddressFilter = (peer: string, addresses: readonly string[]) => readonly string[]

/**
 * Returns the connection of a running dial, or one that is found in another way.
 *
 * @param isCall whether the peer is an actor that is called, and not a seed or a root that was lost
 */
type Fallback = (peer: string, dial: Promise<Connection>, isCall: boolean) => Promise<Connection>

const keepAll: AddressFilter = (_peer, addresses) => addresses
const neverGiveUp: GiveUpPolicy = () => () => {}

/** Opens an actor's outbound connections. */
export class Dialling {
  readonly liveness = new Liveness()
  readonly peers = new PeerRecords()
  readonly #node: Libp2p
  readonly #blocked: BlockedPeers
  readonly #parts: Libp2pComponents
  /** The addresses that a connection was dialled with. An observer or a guest has no address book. */
  readonly #dialledWith = new WeakMap<Connection, readonly string[]>()
  readonly #dials = new Map<string, SharedDial>()
  readonly #closing = new AbortController()
  #book: AddressBook = () => undefined
  #giveUpPolicy = neverGiveUp
  #filter = keepAll
  #fallback: Fallback = async (_peer, dial) => await dial

  constructor(node: Libp2p, blocked: BlockedPeers, parts: Libp2pComponents) {
    this.#node = node
    this.#blocked = blocked
    this.#parts = parts
  }

  /** Sets the source of peers' latest addresses, and the policy for giving up on dead peers. */
  follow(book: AddressBook, giveUpPolicy = neverGiveUp, filter = keepAll): void {
    this.#filter = filter
    this.#book = book
    this.#giveUpPolicy = giveUpPolicy
  }

  fallBackTo(fallback: Fallback): void {
    this.#fallback = fallback
  }

  /** Aborts all dials. A connection made after the node stops would leak. */
  close(): void {
    this.#closing.abort(new Error('the actor is stopping'))
  }

  /** A peer's latest addresses; undefined when nothing is known of it. */
  addressesOf(peer: string): readonly string[] | undefined {
    return this.#book(peer)
  }

  /** Hands out no connection to a peer until a promise has resolved, because that peer may be closing it. */
  pauseUntil(peer: string, decided: Promise<void>): void {
    const record = this.peers.of(peer)
    const pause = decided.then(() => {
      if (record.pause === pause) record.pause = undefined
    })
    record.pause = pause
  }

  /** Returns an open connection, or dials the peer's latest addresses and then the given ones. */
  async reach(peer: string, addresses: readonly string[], signal?: AbortSignal): Promise<Connection> {
    const pause = this.peers.find(peer)?.pause
    if (pause !== undefined) await unlessAborted(pause, signal)
    const open = this.#open(peer)
    if (open !== undefined) return open
    const given = new AbortController()
    // The kernel accepts connections for a frozen process, so each address would use its whole timeout.
    const unlink = this.#giveUpPolicy(peer, () =>
      given.abort(new Error('the peer was declared dead and does not answer')),
    )
    try {
      const connection = await unlessAborted(this.#connectOrRedial(peer, addresses, signal), given.signal)
      if (addresses.length > 0) this.#dialledWith.set(connection, addresses)
      return connection
    } finally {
      unlink()
    }
  }

  /** Whether there is a connection to a peer, or one that only waits for the peer's handshake. */
  hasRoute(peer: string): boolean {
    return this.#open(peer) !== undefined || this.isAccepted(peer)
  }

  /** Whether a new connection only waits for the peer's handshake. */
  isAccepted(peer: string): boolean {
    return (this.peers.find(peer)?.accepted ?? 0) > 0
  }

  /**
   * Whether a silent peer is only busy: its system accepts a connection, which the peer does not answer either. An open
   * connection proves nothing, because its packets may be lost.
   */
  async isBusy(peer: string, withinMs: number): Promise<boolean> {
    const open = this.#open(peer)
    if (open === undefined || this.isAccepted(peer)) return this.isAccepted(peer)
    const stalled = new Set<string>()
    return await this.dialAgain(open, withinMs, { stalled }).then(
      () => false,
      () => stalled.size > 0,
    )
  }

  /** Counts a connection as accepted until a signal aborts, because the peer's system or a relay has accepted it. */
  noteAccepted(peer: string, until: AbortSignal): void {
    const record = this.peers.of(peer)
    record.accepted += 1
    onAbort([until], () => {
      record.accepted -= 1
    })
  }

  /** Dials a peer's addresses even if a connection is open. It has no fallback, and waits for a busy peer. */
  async dialAnew(peer: string, addresses: readonly string[]): Promise<Connection> {
    const latest = (): string[] => this.#latest(peer, addresses)
    return await this.peers.of(peer).share('newDial', async () => await this.#redial(peer, latest, () => undefined))
  }

  #latest(peer: string, addresses: readonly string[]): string[] {
    return [...new Set([...(this.#book(peer) ?? []), ...addresses])]
  }

  async #connectOrRedial(peer: string, addresses: readonly string[], signal?: AbortSignal): Promise<Connection> {
    const latest = (): string[] => this.#latest(peer, addresses)
    const running = this.peers.find(peer)?.running.get('redial') as Promise<Connection> | undefined
    if (running !== undefined) return await unlessAborted(running, signal)
    try {
      return await this.connect(peer, latest(), signal, true)
    } catch (error) {
      if (signal?.aborted === true || error instanceof NoRoute || !this.liveness.isAlive(peer)) throw error
      const again = async (): Promise<Connection> => {
        const dialling = this.#redial(peer, latest, () => this.#open(peer), error)
        // The first dial may have looked like that of a busy peer, and so have had no fallback.
        return await dialling.catch(async () => await this.#withFallback(peer, dialling, true))
      }
      const redial = this.peers.of(peer).share('redial', async () => await outsideScopes(again))
      return await unlessAborted(redial, signal)
    }
  }

  /**
   * Dials for as long as a peer is alive and connections to it are accepted but not answered: it is busy then. Each attempt
   * has twice the time, because the peer may run a long job between any two steps of the handshake.
   */
  async #redial(
    peer: string,
    latest: () => string[],
    open: () => Connection | undefined,
    firstError: unknown = new Error('no address of the peer answers'),
  ): Promise<Connection> {
    for (let ms = DIAL_TIMEOUT_MS; ; ms = Math.min(2 * ms, MAX_HANDSHAKE_MS)) {
      const all = this.#filter(peer, latest())
      const addresses = new Set([...all.filter(isUnix), ...dialableFromHere(all)])
      const stalled = new Set<string>()
      const dialled = open() ?? (await this.#race(peer, [...addresses], ms, { stalled }).catch(() => undefined))
      const connection = open() ?? dialled
      if (connection !== undefined) return connection
      if (stalled.size === 0 || !this.liveness.isAlive(peer)) throw firstError
    }
  }

  /**
   * Returns the best open connection, or dials only these addresses. If none answers, it tries the fallback.
   *
   * @param signal lets an accepted dial take more than {@link DIAL_TIMEOUT_MS}
   * @param isCall set only by {@link reach}
   */
  async connect(peer: string, addresses: readonly string[], signal?: AbortSignal, isCall = false): Promise<Connection> {
    const pause = this.peers.find(peer)?.pause
    if (pause !== undefined) await unlessAborted(pause, signal)
    const open = this.#open(peer)
    if (open !== undefined) return open
    // A cancelled call leaves its dial to the next one.
    const limit = isCall ? undefined : signal
    const dial = async (): Promise<Connection> =>
      await this.#withFallback(peer, this.#dialLocalFirst(peer, this.#filter(peer, addresses), limit), isCall)
    const dialled = await unlessAborted(outsideScopes(dial), signal)
    // The peer may have dialled at the same moment.
    return this.#open(peer) ?? dialled
  }

  async #withFallback(peer: string, dial: Promise<Connection>, isCall: boolean): Promise<Connection> {
    return await (this.#blocked.has(peer) ? dial : this.#fallback(peer, dial, isCall))
  }

  #open(peer: string): Connection | undefined {
    const all = this.#node.getConnections(peerIdFromString(peer))
    return bestOf(
      all.filter(({ status }) => status === 'open'),
      this.#node.peerId,
    )
  }

  /**
   * Dials the direct addresses of a relayed peer. Throws if none answers.
   *
   * @param byHandoff also ask the relays in its addresses to pass a socket on
   */
  async connectDirectly(peer: string, byHandoff = false): Promise<void> {
    const latest = dialableFromHere(this.#book(peer) ?? [])
    const direct = latest.filter((address) => address.includes('/tcp/') && (byHandoff || !isRelayed(address)))
    await this.#race(peer, direct, DIAL_TIMEOUT_MS, { directOnly: true })
  }

  /**
   * Opens another direct connection to the peer of an open one. It avoids relays, because their streams would pile up at
   * a busy peer, which would take them for a flood.
   */
  async dialAgain(connection: Connection, ms = DIAL_TIMEOUT_MS, options: RaceOptions = {}): Promise<void> {
    const peer = connection.remotePeer.toString()
    const known = [...(this.#book(peer) ?? []), ...(this.#dialledWith.get(connection) ?? [])]
    if (known.length === 0 && connection.direction === 'outbound') known.push(connection.remoteAddr.toString())
    const all = this.#filter(peer, [...new Set(known)])
    const isLocal = isUnix(connection.remoteAddr.toString())
    const addresses = isLocal ? all.filter(isUnix) : dialableFromHere(all)
    const dialled = await this.#race(peer, addresses, Math.min(ms, MAX_HANDSHAKE_MS), { ...options, directOnly: true })
    this.#dialledWith.set(dialled, this.#dialledWith.get(connection) ?? [])
  }

  /** Tries unix sockets first. Another machine's socket does not exist here, so it fails at once. */
  async #dialLocalFirst(peer: string, addresses: readonly string[], signal?: AbortSignal): Promise<Connection> {
    const local = addresses.filter(isUnix)
    const rest = (addresses.length < 2 ? addresses : dialableFromHere(addresses)).filter((address) => !isUnix(address))
    const keepWaiting = (): boolean => signal !== undefined && this.isAccepted(peer)
    const race = async (targets: readonly string[]): Promise<Connection> =>
      await this.#race(peer, targets, DIAL_TIMEOUT_MS, { signal, keepWaiting }).catch(throwUnwrapped)
    if (local.length === 0) return await race(rest)
    try {
      return await race(local)
    } catch (error) {
      if (rest.length === 0 || signal?.aborted) throw error
      return await race(rest)
    }
  }

  async #race(peer: string, addresses: readonly string[], ms: number, options: RaceOptions): Promise<Connection> {
    if (this.#blocked.has(peer)) throw new Error('the peer was dropped')
    const { stalled, directOnly = false } = options
    const attempt = async (address: string, signal: AbortSignal): Promise<Connection> => {
      const key = directOnly && isRelayed(address) ? `direct ${address}` : address
      const dial = this.dialOf(key, async (own) => await this.#dial(peer, address, { ...own, directOnly }), ms)
      const ended = new AbortController()
      try {
        return await dial.join(signal, () => {
          this.noteAccepted(peer, ended.signal)
          stalled?.add(address)
        })
      } catch (error) {
        // A quick failure is a refusal. A late one may be the timeout of the peer or its relay.
        if (!signal.aborted && performance.now() - dial.startedAt < DIAL_TIMEOUT_MS) stalled?.delete(address)
        throw error
      } finally {
        // Without a reason, each abort would capture a stack.
        ended.abort('the dial has ended')
      }
    }
    const targets = [...new Set(addresses.map((address) => withPeer(address, peer)))]
    // Another caller may use a connection that comes late. It is closed as a duplicate.
    const keep = (): void => {}
    return await withLoopTimeout(ms, async (signal) => await firstToAnswer(targets, attempt, keep, signal), options)
  }

  /**
   * Returns the latest running dial of an address, or starts one. An accepted dial may have been lost, so an old one gets
   * another beside it. Each is shared for twice as long, which leaves a busy peer few.
   */
  dialOf(address: string, start: StartDial, ms = 0): SharedDial {
    const running = this.#dials.get(address)
    const latest = running?.isAborted === false ? running : undefined
    if (latest !== undefined && performance.now() - latest.startedAt < latest.sharedMs) return latest
    const dial = new SharedDial(start, DIAL_TIMEOUT_MS, Math.max(ms, ACCEPTED_DIAL_MS), this.#closing.signal)
    if (latest !== undefined) dial.sharedMs = 2 * latest.sharedMs
    const forget = (): void => {
      if (this.#dials.get(address) === dial) this.#dials.delete(address)
    }
    this.#dials.set(address, dial)
    dial.connection.then(forget, forget)
    return dial
  }

  /** Only libp2p's queue resolves `/dnsaddr`. It doubles the cost of a refused dial, and writes to the peer store. */
  async #dial(peer: string, address: string, options: TransportDialOptions): Promise<Connection> {
    const forget = (): void => forgetIfGone(this.#node, peerIdFromString(peer))
    const connection = await (address.startsWith('/dnsaddr/')
      ? this.#node.dial(multiaddr(address), { ...options, force: true }).finally(forget)
      : this.#parts.transportManager.dial(multiaddr(address), options))
    if (options.signal.aborted) connection.abort(new Error('the dial has ended'))
    return connection
  }
}

/** Puts a peer's loopback address first if it runs here. Otherwise omits it, because it would lead to this machine. */
function dialableFromHere(addresses: readonly string[]): readonly string[] {
  const outside = addresses.filter(isExternalAddress)
  if (outside.length === 0) return addresses
  const own = localInterfaces()
  // A relay of this machine may serve others too. But without a unix socket, nothing else shows that a peer runs here.
  const telling = addresses.some(isUnix) ? outside.filter((address) => !isRelayed(address)) : outside
  if (!telling.some((address) => isOwn(ipOf(address), own))) return outside
  const loopback = addresses.filter((address) => reachOf(address, own) === 'loopback')
  return [...new Set([...loopback, ...addresses])]
}

function isUnix(address: string): boolean {
  return address.startsWith('/unix/')
}

/** The error of the only address says more than a list of one. */
function throwUnwrapped(error: unknown): never {
  throw error instanceof AggregateError && error.errors.length === 1 ? error.errors[0] : error
}
