import type { ProtocolError } from '../../node/errors/errors.ts'
import type { Violations } from './violations.ts'
import type { Stats } from '../stats/stats.ts'
import type { PeerTraffic, WireOwner } from './wire.ts'

/** Peers with a traffic counter. The oldest is evicted first, and restarts at zero. */
export const MAX_PEERS_IN_TRAFFIC = 1_024

/** Creates each peer's {@link WireOwner}. */
export class WireOwners {
  readonly #violations: Violations
  readonly #stats: Stats
  readonly #isAlive: (peer: string) => boolean
  readonly #traffic = new Map<string, PeerTraffic>()

  constructor(violations: Violations, stats: Stats, isAlive: (peer: string) => boolean = () => false) {
    this.#isAlive = isAlive
    this.#violations = violations
    this.#stats = stats
  }

  of(peer: string): WireOwner {
    return {
      blame: (error: ProtocolError) => this.#violations.report(peer, error),
      stats: this.#stats,
      traffic: this.#trafficOf(peer),
      isPeerAlive: () => this.#isAlive(peer),
    }
  }

  #trafficOf(peer: string): PeerTraffic {
    let traffic = this.#traffic.get(peer)
    if (traffic !== undefined) return traffic
    traffic = { calls: 0 }
    this.#traffic.set(peer, traffic)
    if (this.#traffic.size > MAX_PEERS_IN_TRAFFIC) this.#traffic.delete(this.#traffic.keys().next().value!)
    return traffic
  }
}
