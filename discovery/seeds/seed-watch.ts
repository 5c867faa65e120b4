import { lookup } from 'node:dns/promises'
import { multiaddr } from '@multiformats/multiaddr'
import { jitter } from '../../node/async/backoff.ts'
import { mapConcurrently } from '../../node/async/map-concurrently.ts'
import { describeError } from '../../node/errors/errors.ts'
import type { Network } from '../../node/network/network.ts'
import { areaLog } from '../../node/actor/log.ts'
import { LoopTimer } from '../../node/scopes/loop-timer.ts'
import type { Discovery } from '../shell/discovery.ts'
import { webSocketEndpoint } from '../../node/network/transports/transport-addresses.ts'

/** Addresses dialled per DNS name. @limit Internal */
export const MAX_PLACE_ADDRESSES = 64
/** Concurrent dials. */
const DIALS = 4

/** Resolves a DNS name. Family 0 means both IPv4 and IPv6. */
type Resolve = (name: string, family: 0 | 4 | 6) => Promise<readonly { address: string; family: number }[]>

export interface SeedWatchOptions {
  readonly network: Pick<Network, 'dialAddress' | 'peerId'>
  readonly discovery: Pick<Discovery, 'hint' | 'state'>
  /** Multiaddrs without peer ids. */
  readonly seeds: readonly string[]
  /** For tests; default the system's. */
  readonly resolve?: Resolve
}

/**
 * Periodically resolves and dials seeds that have no peer id. DNS results change, and a headless service has one
 * address per instance. Any peer that completes the handshake knows the mesh secret.
 */
export class SeedWatch {
  /** Resolves after the first round; never rejects. */
  readonly first: Promise<void>
  readonly #options: SeedWatchOptions
  readonly #closing = new AbortController()
  readonly #log = areaLog('discovery')
  /** The peer id last found at each address. */
  readonly #found = new Map<string, string>()
  #timer: NodeJS.Timeout | undefined

  constructor(options: SeedWatchOptions) {
    this.#options = options
    this.first = this.#round()
  }

  close(): void {
    this.#closing.abort(new Error('the actor is shutting down'))
    clearTimeout(this.#timer)
  }

  async #round(): Promise<void> {
    const { seeds: places, discovery } = this.#options
    const found = new Set((await Promise.all(places.map((place) => this.#resolve(place)))).flat())
    for (const address of this.#found.keys()) if (!found.has(address)) this.#found.delete(address)
    const wanted = [...found].filter((address) => !this.#isKnown(address))
    await mapConcurrently(wanted.toReversed(), DIALS, (address) => this.#dial(address))
    if (this.#closing.signal.aborted) return
    this.#timer = setTimeout(() => void this.#round(), jitter(discovery.state.profile.lostRetry))
    this.#timer.unref()
  }

  /** Whether the address belongs to this root or a registered one. */
  #isKnown(address: string): boolean {
    const peer = this.#found.get(address)
    if (peer === this.#options.network.peerId) return true
    return peer !== undefined && this.#options.discovery.state.registry.get(peer) !== undefined
  }

  async #dial(address: string): Promise<void> {
    const { network, discovery } = this.#options
    const { dialTimeout } = discovery.state.profile
    const signal = LoopTimer.signal(dialTimeout, this.#closing.signal)
    try {
      const peerId = await network.dialAddress(address, signal)
      this.#found.set(address, peerId)
      if (peerId !== network.peerId) discovery.hint([{ peerId, addrs: [address], eager: true }])
    } catch (error) {
      // libp2p does not connect a node with itself. Only its message says so: the error's name has other causes too.
      if (error instanceof Error && /dial self/i.test(error.message)) this.#found.set(address, network.peerId)
      else this.#log.debug(`no root of the mesh answered at ${address}: ${describeError(error)}`)
    }
  }

  async #resolve(place: string): Promise<string[]> {
    const [host, ...rest] = multiaddr(place).getComponents()
    if (host === undefined) return []
    // A proxy needs the name, for its certificate and to choose a site.
    const websocket = webSocketEndpoint(place)
    if (!host.name.startsWith('dns') || websocket?.isSecure === true) return [place]
    const family = host.name === 'dns4' ? 4 : host.name === 'dns6' ? 6 : 0
    try {
      const { resolve = bySystem } = this.#options
      const addresses = await resolve(host.value ?? '', family)
      const suffix = multiaddr(rest).toString()
      const found = addresses.slice(0, MAX_PLACE_ADDRESSES).map((one) => `/ip${one.family}/${one.address}${suffix}`)
      return websocket === undefined ? found : [...found, place]
    } catch (error) {
      this.#log.warn(`${place} cannot be resolved: ${describeError(error)}`)
      return []
    }
  }
}

const bySystem: Resolve = async (name, family) => await lookup(name, { all: true, family })
