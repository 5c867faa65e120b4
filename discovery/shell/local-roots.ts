import { isRelayed } from '../../node/network/connections/multiaddrs.ts'

/**
 * Remembers which roots run on this machine, so that they are dialled without a relay. Only a refusal at a root's own
 * address shows at once that it has died.
 */
export class LocalRoots {
  readonly #isRegistered: (peerId: string) => boolean
  #ids = new Set<string>()

  constructor(isRegistered: (peerId: string) => boolean) {
    this.#isRegistered = isRegistered
  }

  /** Takes the rendezvous entries. A dead root's entry disappears before its record, so registered roots are kept. */
  update(entries: readonly { readonly peerId: string }[]): void {
    this.#ids = new Set([...this.#ids.values().filter(this.#isRegistered), ...entries.map(({ peerId }) => peerId)])
  }

  /** The addresses at which to dial a peer. */
  dialable(peerId: string, addresses: readonly string[]): readonly string[] {
    if (!this.#ids.has(peerId) || addresses.every(isRelayed)) return addresses
    return addresses.filter((address) => !isRelayed(address))
  }
}
