import { backoffMs, jitter } from '../../node/async/backoff.ts'
import { describeError } from '../../node/errors/errors.ts'
import type { Network } from '../../node/network/network.ts'
import { areaLog } from '../../node/actor/log.ts'
import type { Discovery } from '../shell/discovery.ts'
import { isForeignPeer } from '../shell/foreign-peer.ts'
import { describeSeedFailure, dialEach, identifySeed, isLocal, isNobodyThere } from './dial-seed.ts'
import { type Resolve, resolveSeed } from './resolve-seed.ts'

export interface SeedWatchOptions {
  readonly network: Pick<Network, 'dialAddress' | 'peerId'>
  readonly discovery: Pick<Discovery, 'hint' | 'searched' | 'state'>
  /** A multiaddr without a peer id. */
  readonly seed: string
  /** For tests; default the system's. */
  readonly resolve?: Resolve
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
  readonly #options: SeedWatchOptions
  readonly #closing = new AbortController()
  readonly #log = areaLog('discovery')
  /** The peer id last found at each address. */
  readonly #found = new Map<string, string>()
  #rounds = 0
  #hasWarned = false
  #timer: NodeJS.Timeout | undefined

  constructor(options: SeedWatchOptions) {
    this.#options = options
    void this.#round()
  }

  close(): void {
    this.#closing.abort(new Error('the actor is shutting down'))
    clearTimeout(this.#timer)
  }

  async #round(): Promise<void> {
    const { state } = this.#options.discovery
    const addresses = await this.#resolve()
    if (addresses !== undefined) await this.#dialAll(addresses)
    if (this.#closing.signal.aborted) return
    // The first rounds come quickly, because roots that start together may be missing from the name at first.
    const { joinRetry, lostRetry } = state.profile
    const waitMs = backoffMs(state.joined ? this.#rounds++ : 0, joinRetry, lostRetry)
    this.#timer = setTimeout(() => void this.#round(), jitter(waitMs))
    this.#timer.unref()
  }

  async #resolve(): Promise<string[] | undefined> {
    const { seed, resolve } = this.#options
    try {
      return await resolveSeed(seed, resolve)
    } catch (error) {
      this.#warnOnce(`${seed} cannot be resolved: ${describeError(error)}`)
      // A name may list only the roots that are ready, so others may be starting just as this one does.
      if ((error as NodeJS.ErrnoException).code === 'ENOTFOUND') this.#endSearch(false)
      return undefined
    }
  }

  async #dialAll(addresses: readonly string[]): Promise<void> {
    for (const address of this.#found.keys()) if (!addresses.includes(address)) this.#found.delete(address)
    const { registry } = this.#options.discovery.state
    const wanted = addresses.filter((address) => registry.get(this.#found.get(address) ?? '') === undefined)
    const outcomes = await dialEach(wanted, async (address) => await this.#dial(address))
    if (outcomes.every(Boolean)) this.#endSearch(true)
  }

  /** Returns whether the address has answered or refused. */
  async #dial(address: string): Promise<boolean> {
    const { network, discovery } = this.#options
    try {
      const peerId = await identifySeed(network, address, discovery.state.profile.dialTimeout, this.#closing.signal)
      const isSelf = peerId === network.peerId
      if (!isSelf || isLocal(address)) this.#found.set(address, peerId)
      if (!isSelf) discovery.hint([{ peerId, addrs: [address], eager: true }])
      return true
    } catch (error) {
      const why = describeSeedFailure(error)
      if (isForeignPeer(error)) this.#warnOnce(`cannot join through ${address}: ${why}`)
      else this.#log.debug(`no root of the mesh answered at ${address}: ${why}`)
      if (isNobodyThere(error)) return true
      this.unanswered &&= why
      return false
    }
  }

  #endSearch(isConclusive: boolean): void {
    if (this.unanswered === undefined) return
    this.unanswered = undefined
    this.#options.discovery.searched(isConclusive)
  }

  #warnOnce(message: string): void {
    if (this.#closing.signal.aborted) return
    this.#log[this.#hasWarned ? 'debug' : 'warn'](message)
    this.#hasWarned = true
  }
}
