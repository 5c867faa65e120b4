// Each replica takes a fixed share of a limit, which it works out from the registry. So a run needs no request.
import { compareAge } from '../../discovery/core/registry/version.ts'
import { groupOfKind } from '../../discovery/records/overflow.ts'
import type { ActorRecord } from '../../discovery/records/record.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { type Kind, type Limit } from '../kind/kind.ts'
import type { Liveness } from '../routing/liveness.ts'
import { hasStore } from '../routing/store-group.ts'
import { Limiter, type Slot } from './limiter.ts'
import { kindOf, retryOf, type Work } from './work.ts'

/** A replica works its share out again after this long, because that reads the whole registry. @limit Internal */
const SHARE_MS = 100
const NO_SHARE: Limit = { atOnce: 0, perMinute: 0 }

interface Division {
  readonly own: Limit
  /** The peer ids of the replicas that get nothing, because the limit is lower than their number. */
  readonly leftOut: readonly string[]
  /** By `performance.now()`. */
  readonly at: number
}

/** Applies the option `limits` at one replica. */
export class Limits {
  readonly #runtime: ActorRuntime
  readonly #liveness: Liveness
  /** Both by function id. */
  readonly #limiters = new Map<string, Limiter>()
  readonly #divisions = new Map<string, Division>()

  constructor(runtime: ActorRuntime, liveness: Liveness) {
    this.#runtime = runtime
    this.#liveness = liveness
    runtime.scope.onCancel(() => this.interrupt())
  }

  /** The peer ids of the replicas that may not run a function now. */
  leftOut(work: Work): readonly string[] {
    return this.#divisionOf(work).leftOut
  }

  /** Waits until the limit allows a run. Resolves with undefined if the caller should look at its work again. */
  async acquire(work: Work): Promise<Slot | undefined> {
    const { scope, drain } = this.#runtime
    if (scope.cancelled || drain.hasBegun) return undefined
    const id = idOf(work)
    const limiter = this.#limiters.getOrInsertComputed(id, () => new Limiter(() => this.#divisionOf(work).own))
    return await limiter.acquire(work.timer.path, work.timer.due)
  }

  /** Ends the wait of one key, or of all. */
  interrupt(path?: string): void {
    for (const limiter of this.#limiters.values()) limiter.interrupt(path)
  }

  #divisionOf(work: Work): Division {
    const id = idOf(work)
    const known = this.#divisions.get(id)
    if (known !== undefined && performance.now() - known.at < SHARE_MS) return known
    const kind = kindOf(work)
    const limit = kind.limitOf(work.functionName) ?? { atOnce: Infinity, perMinute: Infinity }
    const division = divide(limit, this.#sharingReplicas(kind, retryOf(work).timeoutMs), this.#runtime.self.id)
    this.#divisions.set(id, division)
    return division
  }

  /**
   * The peer ids of all replicas that may be running the function, the oldest first. Draining and silent replicas are
   * among them.
   */
  #sharingReplicas({ name }: Kind, timeoutMs: number): string[] {
    const { discovery, self } = this.#runtime
    const lacksStore = (record: ActorRecord): boolean =>
      record.peerId !== self.id && record.meta.groups?.includes(groupOfKind(name)) === true && !hasStore(record)
    const known = [...discovery.state.registry.actors()].filter(({ modules }) => modules.includes(name))
    const all = [...known.filter((record) => !lacksStore(record)), ...this.#liveness.mesh.lostWithin(name, timeoutMs)]
    return all.toSorted(compareAge).map(({ peerId }) => peerId)
  }
}

/** The oldest replicas get the remainder, so that a limit of 1 stays with one replica for as long as it lives. */
function divide({ atOnce, perMinute }: Limit, sharers: readonly string[], self: string): Division {
  // The registry may not show this replica for a moment. It then counts as the youngest.
  const all = sharers.includes(self) ? sharers : [...sharers, self]
  const count = Math.min(all.length, atOnce, perMinute)
  const rank = all.indexOf(self)
  const shareOf = (total: number): number => Math.floor((total + count - 1 - rank) / count)
  const own = rank < count ? { atOnce: shareOf(atOnce), perMinute: shareOf(perMinute) } : NO_SHARE
  return { own, leftOut: all.slice(count), at: performance.now() }
}

/** A function under two names has one limit. */
function idOf(work: Work): string {
  const kind = kindOf(work)
  const fn = kind.functions.get(work.functionName)
  return `${kind.name}#${fn === undefined ? work.functionName : kind.nameOf(fn)}`
}
