import { backoffMs, jitter } from '../../node/async/backoff.ts'
import { describeError } from '../../node/errors/errors.ts'
import { endpointsOf } from '../../node/network/connections/multiaddrs.ts'
import type { Network } from '../../node/network/network.ts'
import { areaLog } from '../../node/actor/log.ts'
import type { Discovery } from '../shell/discovery.ts'
import { areLocal } from '../core/swim/lost-roots.ts'
import { isSecretRefused } from '../shell/dial-outcome.ts'
import { isForeignPeer } from '../shell/foreign-peer.ts'
import { describeSeedFailure, dialEach, identifySeed, isLocal, isNobodyThere } from './dial-seed.ts'
import { type Resolve, resolveSeed } from './resolve-seed.ts'

export interface SeedWatchOptions {
  readonly network: Pick<Network, 'dialAddress' | 'peerId'>
  readonly discovery: Pick<Discovery, 'feed' | 'hint' | 'now' | 'state'>
  /** A multiaddr without a peer id. */
  readonly seed: string
  /** Called after each look-up and its dials. */
  readonly onRound?: () => void
  /** For tests; default the system's. */
  readonly resolve?: Resolve
}

export interface SeedAnswers {
  readonly accepted: number
  readonly refused: number
  /** Whether each address has led to a member, which may be this root. */
  readonly isComplete: boolean
}

/**
 * Periodically resolves and dials a seed that has no peer id. DNS results change, and a headless service has one
 * address per instance. Any peer that completes the handshake knows the mesh secret.
 *
 * It tells discovery once that its search is over: when each address has answered or refused, or the name has none.
 */
export class SeedWatch {
  /** Why the search is not over; undefined once it is. */
  unanswered: string | undefined = 'no answer'
  /** When the last look-up began that has resolved, on discovery's clock. */
  askedAt = -Infinity
  readonly #options: SeedWatchOptions
  readonly #closing = new AbortController()
  readonly #log = areaLog('discovery')
  /** The peer id last found at each address. */
  readonly #found = new Map<string, string>()
  /** How often in a row each address has refused this root's secret. */
  readonly #strange = new Map<string, number>()
  /** What the name last resolved to. */
  #addresses: readonly string[] | undefined
  #rounds = 0
  #hasWarned = false
  #timer: NodeJS.Timeout | undefined

  constructor(options: SeedWatchOptions) {
    this.#options = options
    void this.#round()
  }

  /** Whether the name has resolved, and most of its roots on other machines are in the mesh. */
  get isPresent(): boolean {
    if (this.#addresses === undefined) return false
    const { registry } = this.#options.discovery.state
    const taken = new Set([...registry.roots()].flatMap(({ addrs }) => endpointsOf(addrs)))
    const idAt = (address: string): string => this.#found.get(address) ?? ''
    const absent = this.#addresses.filter((one) => !areLocal([one]) && !taken.has(one) && !registry.hasRoot(idAt(one)))
    // For a while, a name goes on listing roots that have left.
    const hasOthers = absent.length < this.#addresses.length
    const missing = absent.filter((one) => !hasOthers || registry.tombstone(idAt(one))?.state !== 'left')
    return missing.length === 0 || 2 * missing.length < this.#addresses.length
  }

  /** How many of the name's other addresses have accepted this root's secret, and how many have refused it. */
  get answers(): SeedAnswers {
    const { peerId } = this.#options.network
    const accepted = [...this.#found.values()].filter((found) => found !== peerId).length
    const refused = this.#strange.size
    return { accepted, refused, isComplete: this.#found.size === this.#addresses?.length }
  }

  /** What the name last resolved to, each with the peer that has answered there. Undefined until it has resolved. */
  get found(): { address: string; peerId: string | undefined }[] | undefined {
    return this.#addresses?.map((address) => ({ address, peerId: this.#found.get(address) }))
  }

  close(): void {
    this.#closing.abort(new Error('the actor is shutting down'))
    clearTimeout(this.#timer)
  }

  async #round(): Promise<void> {
    const { state } = this.#options.discovery
    const askedAt = this.#options.discovery.now()
    const addresses = await this.#resolve()
    if (addresses !== undefined) this.askedAt = askedAt
    this.#addresses = addresses ?? this.#addresses
    if (addresses !== undefined) await this.#dialAll(addresses)
    if (this.#closing.signal.aborted) return
    this.#options.onRound?.()
    // The first rounds come quickly, because roots that start together may be missing from the name at first.
    // A founding may be waiting for the name too.
    const { joinRetry, claimRenew, lostRetry } = state.profile
    const waitMs = backoffMs(
      state.joined ? this.#rounds++ : 0,
      joinRetry,
      state.arbiter === null ? claimRenew : lostRetry,
    )
    this.#timer = setTimeout(() => void this.#round(), jitter(waitMs))
    this.#timer.unref()
  }

  async #resolve(): Promise<string[] | undefined> {
    const { seed, resolve } = this.#options
    try {
      return await resolveSeed(seed, resolve)
    } catch (error) {
      this.#warnOnce(`${seed} cannot be resolved: ${describeError(error)}`)
      if ((error as NodeJS.ErrnoException).code === 'ENOTFOUND') this.#endSearch()
      return undefined
    }
  }

  async #dialAll(addresses: readonly string[]): Promise<void> {
    for (const known of [this.#found, this.#strange])
      for (const address of known.keys()) if (!addresses.includes(address)) known.delete(address)
    const { network, discovery } = this.#options
    const { registry } = discovery.state
    const isSettled = (address: string, peerId = this.#found.get(address)): boolean =>
      // A load balancer that has led back to this root may choose another next time.
      registry.get(peerId ?? '') !== undefined && (peerId !== network.peerId || isLocal(address))
    const wanted = addresses.filter((address) => !isSettled(address))
    const outcomes = await dialEach(wanted, async (address) => await this.#dial(address))
    if (outcomes.every(Boolean)) this.#endSearch()
  }

  /** Returns whether the address has answered or refused. */
  async #dial(address: string): Promise<boolean> {
    const { network, discovery } = this.#options
    try {
      const peerId = await identifySeed(network, address, discovery.state.profile.dialTimeout, this.#closing.signal)
      this.#found.set(address, peerId)
      this.#strange.delete(address)
      if (peerId !== network.peerId) discovery.hint([{ peerId, addrs: [address], eager: true }])
      return true
    } catch (error) {
      const why = describeSeedFailure(error)
      const strange = isSecretRefused(error) ? (this.#strange.get(address) ?? 0) + 1 : 0
      if (strange === 0) this.#strange.delete(address)
      else this.#strange.set(address, strange)
      if (isForeignPeer(error)) this.#warnOnce(`cannot join through ${address}: ${why}`)
      // A root that is exiting fails one handshake too.
      else if (strange === 2 && !this.#closing.signal.aborted) this.#log.warn(`cannot join through ${address}: ${why}`)
      else this.#log.debug(`no root of the mesh answered at ${address}: ${why}`)
      if (isNobodyThere(error)) return true
      this.unanswered &&= why
      return false
    }
  }

  #endSearch(): void {
    if (this.unanswered === undefined) return
    this.unanswered = undefined
    this.#options.discovery.feed({ type: 'searched' })
  }

  #warnOnce(message: string): void {
    if (this.#closing.signal.aborted) return
    this.#log[this.#hasWarned ? 'debug' : 'warn'](message)
    this.#hasWarned = true
  }
}
