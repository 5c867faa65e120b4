import { areaLog } from '../../actor/log.ts'
import { describeError } from '../../errors/errors.ts'
import type { Network } from '../network.ts'
import type { RelayReservations } from './relay-reservations.ts'

/** Keeps a reservation at one relay, which may change. */
export class CurrentRelay {
  readonly #network: Network
  #address: string | undefined
  #reservations: RelayReservations | undefined

  constructor(network: Network) {
    this.#network = network
  }

  /** @param address ends in the relay's peer id; undefined stops the retries */
  use(address: string | undefined): void {
    // A relay with a stored identity may come back on another port.
    if (address === this.#address) return
    this.#address = address
    const peer = /\/p2p\/([^/]+)$/.exec(address ?? '')?.[1]
    this.#reservations?.close()
    this.#reservations = undefined
    if (address === undefined || peer === undefined) return
    this.#reserve(peer, address).catch((error: unknown) =>
      areaLog('node').warn(`cannot listen at the relay ${address}: ${describeError(error)}`),
    )
  }

  async #reserve(peerId: string, address: string): Promise<void> {
    const { RelayReservations } = await import('./relay-reservations.ts')
    if (address === this.#address)
      this.#reservations ??= new RelayReservations(this.#network, [{ peerId, addrs: [address] }])
  }
}
