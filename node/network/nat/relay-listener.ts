import type { CircuitRelayTransportComponents } from '@libp2p/circuit-relay-v2'
import { type Listener, type ListenerEvents, type PeerId, TypedEventEmitter } from '@libp2p/interface'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { describeError } from '../../errors/errors.ts'
import type { ReservationStore } from '../libp2p-internals/reservation-store.ts'
import { areaLog } from '../../actor/log.ts'
import { LoopTimer } from '../../scopes/loop-timer.ts'

/** Milliseconds that a caller waits for a reservation. The request goes on after that: the relay may be busy. */
const RESERVE_WAIT_MS = 3_000

type Components = Pick<CircuitRelayTransportComponents, 'addressManager' | 'connectionManager'>

/**
 * Listens at one relay.
 *
 * Unlike libp2p's listener it survives a failed reservation, so that a node starts without its relay and can try again.
 * It also accepts a reservation made over a unix socket, and never renews one: it lasts as long as the connection.
 */
export class RelayListener extends TypedEventEmitter<ListenerEvents> implements Listener {
  /** The relay's address, with its peer id. */
  relay = ''
  /** Why the latest attempt gave no reservation. */
  failure: Error | undefined
  readonly #store: ReservationStore
  readonly #components: Components
  #peer: PeerId | undefined
  #addresses: Multiaddr[] = []
  #closed = false

  constructor(store: ReservationStore, components: Components) {
    super()
    this.#store = store
    this.#components = components
    store.onChange(() => this.#update())
  }

  /** Takes or renews the reservation. Never rejects: see {@link failure}. */
  async listen(address: Multiaddr): Promise<void> {
    this.relay = address.decapsulate('/p2p-circuit').toString()
    const late = Promise.withResolvers<never>()
    const timer = new LoopTimer(RESERVE_WAIT_MS, () => late.reject(new Error(`no answer within ${RESERVE_WAIT_MS} ms`)))
    timer.unref()
    try {
      await Promise.race([this.#reserve(), late.promise])
      this.failure = undefined
    } catch (cause) {
      this.failure = new Error(`no reservation at relay ${this.relay}: ${describeError(cause)}`, { cause })
      areaLog('node').debug(this.failure.message)
    } finally {
      timer.stop()
    }
  }

  getAddrs(): Multiaddr[] {
    return [...this.#addresses]
  }

  updateAnnounceAddrs(): void {}

  async close(): Promise<void> {
    this.#closed = true
    this.#addresses = []
  }

  async #reserve(): Promise<void> {
    const { remotePeer } = await this.#components.connectionManager.openConnection(multiaddr(this.relay))
    this.#peer = remotePeer
    if (!this.#closed) await this.#store.reserve(remotePeer)
  }

  #update(): void {
    if (this.#closed || this.#peer === undefined) return
    const { addressManager } = this.#components
    const previous = this.#addresses
    this.#addresses = this.#store
      .addressesOf(this.#peer)
      .map((bytes) => multiaddr(bytes).encapsulate('/p2p-circuit'))
      // libp2p's address manager throws on a relayed unix address.
      .filter((address) => address.toString().includes('/tcp/'))
    if (previous.join() === this.#addresses.join()) return
    for (const address of previous) addressManager.removeObservedAddr(address)
    for (const address of this.#addresses) addressManager.confirmObservedAddr(address, { type: 'transport' })
    this.safeDispatchEvent('listening')
  }
}
