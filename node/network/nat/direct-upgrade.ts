import { setTimeout as delay } from 'node:timers/promises'
import type { Connection, Libp2p } from '@libp2p/interface'
import { backoffMs, jitter } from '../../async/backoff.ts'
import { outsideScopes } from '../../scopes/cancel-scope.ts'
import { onDemand } from '../connections/connection-kinds.ts'
import type { Dialling, Libp2pComponents } from '../connections/dialling.ts'
import { describeError } from '../../errors/errors.ts'
import type { HolePunching } from './hole-punching.ts'
import { areaLog } from '../../actor/log.ts'
import { shortageOf } from '../../system/shortage.ts'
import { localInterfaces } from '../connections/local-interfaces.ts'
import { isExternalAddress, isOfThisMachine, isRelayed, relayIn } from '../connections/multiaddrs.ts'

/**
 * Attempts before a connection stays relayed. Hole punching fails if both sides start it, or one is busy.
 * @limit Internal
 */
const DIRECT_TRIES = 4
/** Milliseconds between attempts, doubled each time, with jitter. @limit Internal */
const DIRECT_PAUSE_MS = 1_000
/** The longest pause between two dials of a peer that is reached through a relay on demand. @limit Connections */
const MAX_DIRECT_PAUSE_MS = 30_000

/**
 * Upgrades relayed connections to direct ones, and retries when a direct connection breaks.
 *
 * It dials the peer's addresses first, then tries hole punching, which is loaded on first use. Hole punching needs
 * Linux, because other systems cannot dial from a port that is in use.
 */
export class DirectUpgrade {
  readonly #node: Libp2p
  readonly #parts: Libp2pComponents
  readonly #dialling: Pick<Dialling, 'connectDirectly' | 'addressesOf'>
  readonly #closing = new AbortController()
  readonly #upgrading = new Set<string>()
  #loading: Promise<HolePunching | undefined> | undefined

  constructor(node: Libp2p, parts: Libp2pComponents, dialling: Pick<Dialling, 'connectDirectly' | 'addressesOf'>) {
    this.#node = node
    this.#parts = parts
    this.#dialling = dialling
    node.addEventListener('connection:open', this.#onOpen)
    node.addEventListener('connection:close', this.#onClose)
  }

  close(): void {
    this.#node.removeEventListener('connection:open', this.#onOpen)
    this.#node.removeEventListener('connection:close', this.#onClose)
    this.#closing.abort(new Error('the actor is stopping'))
  }

  readonly #onOpen = ({ detail: connection }: CustomEvent<Connection>): void => {
    if (onDemand.has(connection)) void outsideScopes(async () => await this.#keepDialling(connection))
    if (!usesRemoteRelay(connection)) {
      // The relay on this machine could not pass the socket on, but the dialler may have an open port.
      if (connection.direction === 'inbound' && isRelayed(connection.remoteAddr.toString()))
        void outsideScopes(async () => await this.#dialCaller(connection))
      return
    }
    // The inbound side starts: it holds the reservation, so it is the side behind NAT.
    void outsideScopes(async () => {
      // Delay loading, to leave the CPU to the new connection's first calls.
      if (this.#loading === undefined) await this.#pause(DIRECT_PAUSE_MS / 2)
      if (this.#closing.signal.aborted) return
      this.#loading ??= this.#load()
      if (connection.direction === 'inbound') await this.#upgrade(connection)
      else await this.#dialAfter(2 * DIRECT_PAUSE_MS, connection)
    })
  }

  readonly #onClose = ({ detail: { remoteAddr, remotePeer } }: CustomEvent<Connection>): void => {
    if (this.#loading === undefined || isRelayed(remoteAddr.toString())) return
    const relayed = this.#node
      .getConnections(remotePeer)
      .find((other) => other.direction === 'inbound' && usesRemoteRelay(other))
    if (relayed !== undefined) void outsideScopes(async () => await this.#upgrade(relayed))
  }

  async #load(): Promise<HolePunching | undefined> {
    if (process.platform !== 'linux') return undefined
    try {
      const { HolePunching } = await import('./hole-punching.ts')
      const punching = new HolePunching(this.#node, this.#parts, this.#closing.signal)
      await punching.answer()
      return punching
    } catch (error) {
      // The next relayed connection tries again.
      if (shortageOf(error) !== undefined) this.#loading = undefined
      if (!this.#closing.signal.aborted)
        areaLog('node').warn(`hole punching is unavailable, so connections stay relayed: ${describeError(error)}`)
      return undefined
    }
  }

  async #upgrade(connection: Connection): Promise<void> {
    const peer = connection.remotePeer.toString()
    if (this.#upgrading.has(peer)) return
    this.#upgrading.add(peer)
    try {
      // An address that drops packets must not delay hole punching.
      if (this.#isNeeded(connection))
        await Promise.race([this.#dialling.connectDirectly(peer).catch(() => {}), this.#pause(DIRECT_PAUSE_MS)])
      const punching = await this.#loading
      for (let tried = 0; punching !== undefined && tried < DIRECT_TRIES && this.#isNeeded(connection); tried++) {
        if (tried > 0) await this.#pause(backoffMs(tried - 1, DIRECT_PAUSE_MS))
        if (this.#isNeeded(connection)) await punching.begin(connection)
      }
      if (this.#isNeeded(connection)) areaLog('node').info(`the connection to ${peer.slice(-8)} stays relayed`)
    } finally {
      this.#upgrading.delete(peer)
    }
  }

  /** Tries several times, because the record of a peer that has just joined arrives after its first call. */
  async #dialCaller(connection: Connection): Promise<void> {
    for (let tried = 0; tried < DIRECT_TRIES && this.#isNeeded(connection); tried++)
      await this.#dialAfter(backoffMs(tried, DIRECT_PAUSE_MS), connection)
  }

  /** A broken link may be mended at any time, so an on-demand connection never stops trying. */
  async #keepDialling(connection: Connection): Promise<void> {
    const peer = connection.remotePeer.toString()
    for (let tried = 0; connection.status === 'open' && !this.#closing.signal.aborted; tried++) {
      await this.#pause(backoffMs(tried, DIRECT_PAUSE_MS, MAX_DIRECT_PAUSE_MS))
      // A failure only means that the connection stays relayed.
      if (this.#isNeeded(connection) && this.#dialling.addressesOf(peer)?.some(isExternalAddress) === true)
        await this.#dialling.connectDirectly(peer, true).catch(() => {})
    }
  }

  /** The peer may be directly reachable even though its relay won the dial race. */
  async #dialAfter(ms: number, connection: Connection): Promise<void> {
    await this.#pause(ms)
    if (this.#isNeeded(connection))
      await this.#dialling.connectDirectly(connection.remotePeer.toString()).catch(() => {})
  }

  async #pause(ms: number): Promise<void> {
    const options = { signal: this.#closing.signal, ref: false }
    await delay(jitter(ms), undefined, options).catch(() => {})
  }

  #isNeeded({ status, remotePeer }: Connection): boolean {
    if (this.#closing.signal.aborted || status !== 'open') return false
    return this.#node.getConnections(remotePeer).every(({ remoteAddr }) => isRelayed(remoteAddr.toString()))
  }
}

/** Whether a connection passes through a relay on another machine. */
function usesRemoteRelay({ remoteAddr }: Connection): boolean {
  const relay = relayIn(remoteAddr.toString())
  return relay !== undefined && !isOfThisMachine(relay, localInterfaces())
}
