import type { Network } from '../../node/network/network.ts'
import type { Registry } from '../core/registry/registry.ts'

/** Registers neighbours with gossipsub once they are known to be roots. Only roots gossip. */
export class GossipNeighbours {
  readonly #network: Network
  readonly #registry: Registry
  /** Neighbours whose records have not arrived yet. */
  readonly #waiting = new Set<string>()

  constructor(network: Network, registry: Registry) {
    this.#network = network
    this.#registry = registry
  }

  /** Call when a connection or stream to the neighbour opens. */
  expect(peerId: string): void {
    this.#waiting.add(peerId)
    this.check(peerId)
  }

  /** Call when the neighbour's record may have arrived. */
  check(peerId: string): void {
    if (!this.#waiting.has(peerId)) return
    const known = this.#registry.stored(peerId)
    if (known === undefined) return
    this.#waiting.delete(peerId)
    if (known.record.parent === undefined) this.#network.introduce(peerId)
  }

  forget(peerId: string): void {
    this.#waiting.delete(peerId)
  }
}
