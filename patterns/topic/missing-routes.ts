import { explainNoRoute } from '../../discovery/lookup/warn-unreachable.ts'
import { areaLog, warnOfSlowness } from '../../node/actor/log.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'

/**
 * How long every dial of a living root must fail before topics report a missing route. It is 16 s in profile `wan`.
 * @limit Internal
 */
const TOPIC_NO_ROUTE_MS = 6_000
/** How much longer a connected root may stay silent. By then, a link that drops packets is bypassed or aborted. @limit Internal */
const TOPIC_SILENT_LINK_MS = 25_000
/** The time for a root that has been reported already. */
const RECHECK_MS = 1_000
/** Milliseconds between dials. */
const REDIAL_MS = 500

/**
 * Finds the roots that are alive, but which this one cannot reach, and warns of each once.
 *
 * A failed dial or a silent connection may also mean a death, a frozen process or a short outage. So it must last for
 * longer than the root's watchers need to suspect it.
 */
export class MissingRoutes {
  readonly #runtime: ActorRuntime
  readonly #scope: CancelScope
  readonly #isStalled: (peerId: string) => boolean
  readonly #checks = new Map<string, Promise<boolean>>()
  readonly #missing = new Set<string>()

  /** @param isStalled whether a root has stopped confirming messages */
  constructor(runtime: ActorRuntime, scope: CancelScope, isStalled: (peerId: string) => boolean) {
    this.#isStalled = isStalled
    this.#runtime = runtime
    this.#scope = scope
  }

  /** Whether a root has had no route since its last check. */
  has(peerId: string): boolean {
    return this.#missing.has(peerId)
  }

  /** Call it with each call to a root. It checks the route in the background, unless that is known to be missing. */
  watch(peerId: string): void {
    if (this.#runtime.network.isConnected(peerId) && !this.#isStalled(peerId)) this.#missing.delete(peerId)
    else if (!this.#missing.has(peerId)) void this.isMissing(peerId)
  }

  /** Checks a route now. Never rejects. */
  async isMissing(peerId: string): Promise<boolean> {
    return await this.#checks.getOrInsertComputed(peerId, () =>
      this.#check(peerId).finally(() => this.#checks.delete(peerId)),
    )
  }

  forget(peerId: string): void {
    this.#missing.delete(peerId)
  }

  /** Names both roots and the cure. */
  explain(peerId: string): string {
    return explainNoRoute(this.#runtime.discovery, peerId)
  }

  async #check(peerId: string): Promise<boolean> {
    await (this.#missing.has(peerId) ? this.#dialFor(RECHECK_MS, peerId) : this.#waitForRoute(peerId))
    if (!this.#isAliveWithoutRoute(peerId)) {
      if (this.#isReached(peerId)) this.#missing.delete(peerId)
      return false
    }
    if (!this.#missing.has(peerId)) areaLog('actor').warn(`topic messages are not delivered: ${this.explain(peerId)}`)
    this.#missing.add(peerId)
    return true
  }

  async #waitForRoute(peerId: string): Promise<void> {
    await this.#dialFor(this.#patienceMs(), peerId)
    if (!this.#isAliveWithoutRoute(peerId) || !this.#runtime.network.hasRoute(peerId)) return
    warnOfSlowness('actor', `topic messages are delayed, because a connection is silent: ${this.explain(peerId)}`)
    await this.#dialFor(TOPIC_SILENT_LINK_MS, peerId)
  }

  #patienceMs(): number {
    const { interval, timeout, indirect } = this.#runtime.discovery.state.profile.probe
    return Math.max(TOPIC_NO_ROUTE_MS, 2 * (interval + timeout + indirect))
  }

  /** Returns early when there is a route, or the root may be dead. */
  async #dialFor(ms: number, peerId: string): Promise<void> {
    let isDialling = false
    for (let left = ms; left > 0 && this.#isAliveWithoutRoute(peerId); left -= REDIAL_MS) {
      const connected = Promise.withResolvers<unknown>()
      if (!isDialling && !this.#runtime.network.hasRoute(peerId)) {
        isDialling = true
        void this.#runtime.network
          .reach(peerId, [], this.#scope.signal)
          // The next round dials again.
          .then(connected.resolve, () => {})
          .finally(() => {
            isDialling = false
          })
      }
      // A cancel ends the loop.
      await waitAtMost(REDIAL_MS, connected.promise, { scopes: [this.#scope] }).catch(() => {})
    }
  }

  #isAliveWithoutRoute(peerId: string): boolean {
    const { registry, liveness } = this.#runtime.discovery.state
    const isAlive = registry.get(peerId)?.status === 'up' && !liveness.suspicions.has(peerId)
    return isAlive && !this.#scope.cancelled && !this.#isReached(peerId)
  }

  #isReached(peerId: string): boolean {
    return this.#runtime.network.hasRoute(peerId) && !this.#isStalled(peerId)
  }
}
