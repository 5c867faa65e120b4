import { selectAddresses } from '../../node/network/connections/announced-addresses.ts'
import type { Network } from '../../node/network/network.ts'
import { areaLog } from '../../node/actor/log.ts'
import { ipOf, localInterfaces } from '../../node/network/connections/local-interfaces.ts'
import { isRelayed, isExternalAddress } from '../../node/network/connections/multiaddrs.ts'
import type { Discovery, Observation } from '../shell/discovery.ts'
import { recordLimits } from '../records/record.ts'
import { sameStrings } from '../core/registry/version.ts'

/**
 * Polling interval of the local addresses. An address is gone when it is replaced, or missing twice in a row.
 * @limit Internal
 */
export const ADDRESS_CHECK_MS = 500

export interface AddressChangesOptions {
  readonly network: Pick<Network, 'addresses' | 'foundAddresses' | 'ends'>
  readonly discovery: Pick<Discovery, 'state' | 'onEvent'>
  /** Receives the actor's new addresses. */
  readonly onChange: (addresses: readonly string[]) => void
  /** For tests; default the system's. */
  readonly interfaces?: () => ReadonlyMap<string, string>
}

/**
 * Detects address changes of this machine and of peers, and aborts connections on addresses that are gone.
 *
 * A socket gets no error when its address disappears: TCP would retransmit for 15 minutes. Local changes are found by
 * polling, and peers' changes in their signed records.
 */
export class AddressChanges {
  readonly #options: AddressChangesOptions
  readonly #stops: (() => void)[]
  readonly #log = areaLog('discovery')
  #known: ReadonlySet<string>
  #missing: ReadonlySet<string> = new Set()
  #published: readonly string[]
  /** The local and found addresses for which the published ones are known to be right. */
  #polled: string | undefined

  /** @param told the addresses that are currently published */
  constructor(options: AddressChangesOptions, told: readonly string[]) {
    this.#options = options
    this.#published = told
    this.#known = this.#present()
    const timer = setInterval(() => this.#poll(), ADDRESS_CHECK_MS)
    timer.unref()
    const { network, discovery } = options
    this.#stops = [
      () => clearInterval(timer),
      network.ends.onListening(() => this.check()),
      network.ends.watchMoves(discovery.state.profile.dialTimeout),
      discovery.onEvent((event) => this.#onEvent(event)),
    ]
    this.check()
  }

  close(): void {
    for (const stop of this.#stops) stop()
  }

  /** Compares all addresses with the published ones. */
  check(): void {
    this.#polled = undefined
    this.#poll()
  }

  #poll(): void {
    const present = this.#present()
    const missing = [...this.#known].filter((address) => !present.has(address))
    const hasNew = [...present].some((address) => !this.#known.has(address))
    // A replaced address is gone. One that is only missing may come back.
    const gone = new Set(missing.filter((address) => hasNew || this.#missing.has(address)))
    const doubtful = missing.filter((address) => !gone.has(address))
    this.#known = new Set([...present, ...doubtful])
    this.#missing = new Set(doubtful)
    if (gone.size > 0) {
      const count = this.#options.network.ends.abortStranded(gone)
      this.#log.info(`this machine no longer has ${[...gone].join(', ')}: closed ${count} connections`)
    }
    if (doubtful.length > 0) return
    // Asking libp2p costs several times as much as this poll. A relayed address also depends on the relay's record.
    const polled = [...present, ...this.#options.network.foundAddresses()].join()
    if (polled === this.#polled && !this.#published.some(isRelayed)) return
    this.#polled = polled
    this.#publish()
  }

  #publish(): void {
    const { network, discovery, onChange } = this.#options
    const now = followRelays(network.addresses(), (peer) => discovery.state.registry.get(peer)?.addrs)
    if (sameStrings(now, this.#published)) return
    this.#log.info(`the addresses of this actor are ${now.join(', ')} now`)
    this.#published = now
    // libp2p reads the interfaces later than the poll, so the next poll confirms a change.
    this.#polled = undefined
    onChange(now)
  }

  #onEvent(event: Observation): void {
    if (event.type !== 'updated') return
    const { record, previous } = event
    if (sameStrings(record.addrs, previous.addrs)) return
    // A full record may have omitted addresses that still work.
    if (record.addrs.length < recordLimits.addrs)
      this.#options.network.ends.abortAt(record.peerId, goneBetween(previous.addrs, record.addrs))
    if (this.#published.some((address) => relayOf(address) === record.peerId)) this.#publish()
  }

  #present(): ReadonlySet<string> {
    const { interfaces = localInterfaces } = this.#options
    return new Set(interfaces().keys())
  }
}

/** The relay's peer id in a relayed address. */
function relayOf(address: string): string | undefined {
  return /\/p2p\/([^/]+)\/p2p-circuit/.exec(address)?.[1]
}

/** Rewrites relayed addresses with the relays' current addresses. A reservation would keep stale ones for hours. */
export function followRelays(
  addresses: readonly string[],
  addressesOf: (peer: string) => readonly string[] | undefined,
): string[] {
  const all = addresses.flatMap((address) => {
    const relay = relayOf(address)
    const now =
      relay === undefined ? undefined : addressesOf(relay)?.filter((one) => isExternalAddress(one) && !isRelayed(one))
    const [, end = ''] = address.split('/p2p-circuit')
    return now === undefined || now.length === 0 ? [address] : now.map((one) => `${one}/p2p-circuit${end}`)
  })
  return selectAddresses([...new Set(all)], localInterfaces())
}

/** Returns a test for the remote addresses of connections that a peer's change of addresses has broken. */
function goneBetween(before: readonly string[], after: readonly string[]): (address: string) => boolean {
  const kept = ipsIn(after)
  const relays = new Set(after.map(relayOf))
  const relayed = ipsIn(before).difference(kept)
  // A relay may share its IP address with the peer. If the relay stops, direct connections to that address still work.
  const direct = ipsIn(before.filter((one) => !isRelayed(one) || relays.has(relayOf(one)))).difference(kept)
  return (address) => (isRelayed(address) ? relayed : direct).has(ipOf(address) ?? '')
}

function ipsIn(addresses: readonly string[]): ReadonlySet<string> {
  return new Set(addresses.filter(isExternalAddress).flatMap((address) => ipOf(address) ?? []))
}
