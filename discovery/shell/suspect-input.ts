import type { Connection } from '@libp2p/interface'
import { relayPeerOf } from '../../node/network/connections/multiaddrs.ts'
import { progressOf } from '../../node/network/connections/progress.ts'
import type { Network } from '../../node/network/network.ts'
import type { Liveness } from '../core/state/liveness.ts'

/**
 * Reports the bytes that arrive from suspects, and the acknowledgements of a slow send queue on the way to them. The
 * connections of other peers are left alone.
 */
export class SuspectInput {
  readonly #network: Network
  readonly #liveness: Liveness
  readonly #onReceived: (peerId: string) => void
  readonly #watched = new WeakSet<Connection>()

  constructor(network: Network, liveness: Liveness, onReceived: (peerId: string) => void) {
    this.#network = network
    this.#liveness = liveness
    this.#onReceived = onReceived
  }

  /** Watches the open connections to a suspect until its suspicion has ended. */
  watch(peerId: string): void {
    for (const connection of this.#network.connectionsTo(peerId))
      if (!this.#watched.has(connection)) this.#watch(peerId, connection)
  }

  #watch(peerId: string, connection: Connection): void {
    this.#watched.add(connection)
    const report = (): void => {
      if (this.#liveness.suspicions.has(peerId)) this.#onReceived(peerId)
      else stopAll()
    }
    // What arrives from its relay may be from anybody.
    const ofRelay = (sign: string): void => (sign === 'acknowledgement' ? report() : undefined)
    const relay = relayPeerOf(connection.remoteAddr.toString())
    const carriers = relay === undefined ? [] : this.#network.connectionsTo(relay)
    const stops = [progressOf(connection).watch(report), ...carriers.map((one) => progressOf(one).watch(ofRelay))]
    const stopAll = (): void => {
      this.#watched.delete(connection)
      connection.removeEventListener('close', stopAll)
      for (const stop of stops) stop()
    }
    connection.addEventListener('close', stopAll)
  }
}
