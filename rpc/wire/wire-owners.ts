import type { Connection } from '@libp2p/interface'
import { setNewest } from '../../node/async/ring.ts'
import { isRelayed } from '../../node/network/connections/multiaddrs.ts'
import { FlowLink } from '../flow/link.ts'
import { WindowBudget } from '../flow/window-budget.ts'
import type { ProtocolError } from '../../node/errors/errors.ts'
import type { Violations } from './violations.ts'
import type { Stats } from '../stats/stats.ts'
import type { PeerTraffic, WireOwner } from './wire.ts'

/** Peers with a traffic counter. The oldest is evicted first, and restarts at zero. @limit Internal */
export const MAX_PEERS_IN_TRAFFIC = 1_024

/** Creates each peer's {@link WireOwner}. */
export class WireOwners {
  readonly #violations: Violations
  readonly #stats: Stats
  readonly #isAlive: (peer: string) => boolean
  readonly #traffic = new Map<string, PeerTraffic>()
  readonly #links = new WeakMap<Connection, FlowLink | undefined>()
  readonly #budget = new WindowBudget()

  constructor(violations: Violations, stats: Stats, isAlive: (peer: string) => boolean = () => false) {
    this.#isAlive = isAlive
    this.#violations = violations
    this.#stats = stats
  }

  get traffic(): ReadonlyMap<string, PeerTraffic> {
    return this.#traffic
  }

  /** @param connection the wire's connection; only call streams need it */
  of(peer: string, connection?: Connection): WireOwner {
    return {
      blame: (error: ProtocolError) => this.#violations.report(peer, error),
      stats: this.#stats,
      traffic: this.#trafficOf(peer),
      link: connection && this.#linkOf(connection),
      isPeerAlive: () => this.#isAlive(peer),
    }
  }

  #linkOf(connection: Connection): FlowLink | undefined {
    if (!this.#links.has(connection)) {
      const address = String(connection.remoteAddr)
      // Loopback TCP counts too, because it may be one end of a tunnel.
      const mayBeFar = address.includes('/tcp/') || isRelayed(address)
      this.#links.set(connection, mayBeFar ? new FlowLink(this.#budget) : undefined)
    }
    return this.#links.get(connection)
  }

  #trafficOf(peer: string): PeerTraffic {
    let traffic = this.#traffic.get(peer)
    if (traffic !== undefined) return traffic
    traffic = { calls: 0, bytesSent: 0, bytesReceived: 0 }
    setNewest(this.#traffic, peer, traffic, MAX_PEERS_IN_TRAFFIC)
    return traffic
  }
}
