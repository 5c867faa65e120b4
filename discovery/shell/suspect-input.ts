import type { Connection } from '@libp2p/interface'
import { onInput } from '../../node/network/libp2p-internals/transport-input.ts'
import type { Network } from '../../node/network/network.ts'
import type { Liveness } from '../core/state/liveness.ts'

/** Reports the bytes that arrive from suspects. The connections of other peers are left alone. */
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
    const unlisten = onInput(connection, () => {
      if (this.#liveness.suspicions.has(peerId)) return this.#onReceived(peerId)
      this.#watched.delete(connection)
      unlisten()
    })
  }
}
