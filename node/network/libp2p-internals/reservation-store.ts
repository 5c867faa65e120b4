import type { PeerId } from '@libp2p/interface'
import { warnMissing } from './warn-missing.ts'

/** The client's reservation store in `@libp2p/circuit-relay-v2`, which the package does not export. */
interface Store extends EventTarget {
  readonly relayFilter?: { remove?(item: Uint8Array): boolean }
  addRelay(relay: PeerId, type: 'configured'): Promise<unknown>
  getReservation(relay: PeerId): { expire: bigint; readonly addrs: Uint8Array[] } | undefined
}

/** The reservations that a node holds at relays. */
export interface ReservationStore {
  /** Takes or renews the reservation at a connected relay. */
  reserve(relay: PeerId): Promise<void>
  /** The relay's encoded multiaddrs; none without a reservation. */
  addressesOf(relay: PeerId): readonly Uint8Array[]
  /** Calls back when any reservation is taken, renewed or lost. */
  onChange(listener: () => void): void
}

/** The reservation store of a circuit relay transport; undefined, with a warning, if libp2p has changed it. */
export function reservationStoreOf(transport: object): ReservationStore | undefined {
  const store = (transport as { readonly reservationStore?: Store }).reservationStore
  if (typeof store?.addRelay !== 'function' || typeof store.getReservation !== 'function') {
    warnMissing('transport.reservationStore', 'a relay that does not answer can fail the start of an actor')
    return undefined
  }
  if (store.relayFilter?.remove === undefined)
    warnMissing('reservationStore.relayFilter', 'a relay that has failed once is not tried again')
  return {
    reserve: async (relay) => {
      // libp2p bars a relay for good after one failed dial or refused protocol.
      store.relayFilter?.remove?.(relay.toMultihash().bytes)
      // It also skips a renewal unless the expiry, set by the relay's clock, is near by our clock.
      const held = store.getReservation(relay)
      if (held !== undefined) held.expire = 0n
      await store.addRelay(relay, 'configured')
    },
    addressesOf: (relay) => store.getReservation(relay)?.addrs ?? [],
    onChange: (listener) => {
      store.addEventListener('relay:created-reservation', listener)
      store.addEventListener('relay:removed', listener)
    },
  }
}
