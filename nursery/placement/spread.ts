import type { ActorRecord } from '../../discovery/records/record.ts'
import { areaLog } from '../../node/actor/log.ts'
import { describeError, showActor } from '../../node/errors/errors.ts'
import { sameName } from '../../node/input/names.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { startTimer, stopTimer } from '../../node/scopes/clock.ts'
import type { RestartState, Target } from '../../rpc/caller/target.ts'
import type { ActorSpec } from '../process/actor-spec.ts'
import type { ActorRuntime } from '../runtime/actor-runtime.ts'
import { RuntimeState } from '../runtime/runtime-state.ts'
import { HOSTS_GROUP, hostsFor, rankHosts } from './host-choice.ts'

/**
 * How long `spread` waits before it moves a replica, so that it sees all hosts that return together.
 * @limit Internal
 */
export const SPREAD_PAUSE_MS = 2_000

const log = areaLog('nursery')
const spreads = new RuntimeState<Spread>()

export function spreadOf(runtime: ActorRuntime): Spread {
  return spreads.ensure(runtime, () => new Spread(runtime))
}

/** A supervised actor, across its restarts. */
interface Replica extends Target, RestartState {
  readonly spec: ActorSpec
}

/** How many other replicas share a place with an actor: a tag's value first, and then the hosting root. */
type Crowd = readonly [number, number]

const compare = (a: Crowd, b: Crowd): number => a[0] - b[0] || a[1] - b[1]

/**
 * Keeps apart the replicas that one owner places with `spread`. It counts its own placements and not the registry's
 * members, which lag behind starts and deaths.
 */
export class Spread {
  readonly #runtime: ActorRuntime
  /** The hosting root of each replica that runs or is starting. A spec serves one actor, through all its restarts. */
  readonly #placed = new Map<ActorSpec, ActorRecord>()
  /** The replicas that may be moved, with the runs of the hosting roots that have not taken them. */
  readonly #movable = new Map<Replica, Set<string>>()
  #unlisten: (() => void) | undefined
  #timer: ReturnType<typeof startTimer> | undefined
  #isMoving = false

  constructor(runtime: ActorRuntime) {
    this.#runtime = runtime
  }

  /** Puts the hosting roots with the fewest replicas first, and keeps the order of equals. `avoid` stays last. */
  rank(hosts: readonly ActorRecord[], spec: ActorSpec, avoid: string | undefined): ActorRecord[] {
    const isLost = ({ peerId }: ActorRecord): number => Number(peerId === avoid)
    return hosts.toSorted((a, b) => isLost(a) - isLost(b) || compare(this.#crowd(a, spec), this.#crowd(b, spec)))
  }

  /** Counts a replica until the returned function is called. */
  count(spec: ActorSpec, host: ActorRecord): () => void {
    // A copy tells this placement from a later one on the same hosting root.
    const placement = { ...host }
    this.#placed.set(spec, placement)
    this.#schedule()
    return () => {
      if (this.#placed.get(spec) === placement) this.#placed.delete(spec)
      this.#schedule()
    }
  }

  /** Moves an actor to emptier hosts as they appear, until `done` resolves. Its supervisor must restart it alone. */
  async keepApart(actor: Replica, done: Promise<void>): Promise<void> {
    this.#movable.set(actor, new Set())
    this.#unlisten ??= this.#runtime.discovery.onEvent((event) => {
      if ((event.type === 'up' || event.type === 'updated') && event.record.meta.groups?.includes(HOSTS_GROUP) === true)
        this.#schedule()
    })
    this.#schedule()
    await done
    this.#movable.delete(actor)
    if (this.#movable.size > 0) return
    this.#unlisten?.()
    stopTimer(this.#timer)
    this.#unlisten = undefined
    this.#timer = undefined
  }

  #crowd(host: ActorRecord, spec: ActorSpec): Crowd {
    const { group, tag } = spec.spread!
    const placeOf = ({ peerId, meta }: ActorRecord): string | undefined =>
      tag === undefined ? peerId : meta.tags?.map((one) => one.normalize()).find((one) => one.startsWith(`${tag}=`))
    const others = [...this.#placed].flatMap(([other, on]) =>
      other !== spec && sameName(other.spread!.group, group) ? on : [],
    )
    const place = placeOf(host)
    return [
      others.filter((other) => placeOf(other) === place).length,
      others.filter(({ peerId }) => peerId === host.peerId).length,
    ]
  }

  #schedule(): void {
    if (this.#timer !== undefined || this.#isMoving || this.#movable.size === 0) return
    const scope = CancelScope.beside(this.#runtime.scope)
    this.#timer = startTimer(SPREAD_PAUSE_MS, () => {
      this.#timer = undefined
      void scope.run(async () => await this.#moveOne())
    })
  }

  async #moveOne(): Promise<void> {
    const runtime = this.#runtime
    if (runtime.scope.cancelled || runtime.drain.hasBegun) return
    // A move takes one replica away, so it waits until all are serving.
    if (this.#movable.keys().some((actor) => actor.pending() !== undefined)) return this.#schedule()
    for (const [actor, refused] of this.#movable) {
      const { spec } = actor
      const better = this.#betterHosts(spec).filter((host) => !refused.has(runOf(host)))
      if (better.length === 0) continue
      this.#isMoving = true
      const failure = await this.#move(actor)
      this.#isMoving = false
      if (failure !== undefined && this.#movable.has(actor)) {
        // Without this, a root that is full would cause a restart every few seconds.
        for (const host of better) refused.add(runOf(host))
        const names = better.map(({ name, peerId: id }) => showActor({ name, id })).join(', ')
        log.warn(`${spec.name} stays beside another replica, and is not moved to ${names} again: ${failure}`)
      }
      return this.#schedule()
    }
  }

  /** Returns why the actor is no better off. */
  async #move(actor: Replica): Promise<string | undefined> {
    const { spec } = actor
    const from = this.#placed.get(spec)!
    const portal = this.#runtime.rpc.portal(actor)
    try {
      await portal.drainActor({ reason: `spreading the group '${spec.spread!.group}'` })
      // This waits for the restart.
      await portal.ping()
    } catch (error) {
      return describeError(error)
    }
    const to = this.#placed.get(spec)
    const isBetter = to !== undefined && compare(this.#crowd(to, spec), this.#crowd(from, spec)) < 0
    return isBetter ? undefined : 'it did not start there'
  }

  #betterHosts(spec: ActorSpec): ActorRecord[] {
    const runtime = this.#runtime
    const current = this.#placed.get(spec)
    if (current === undefined) return []
    const crowd = this.#crowd(current, spec)
    try {
      const on = hostsFor(runtime, spec.on!, spec.modules)
      return rankHosts(runtime.discovery.state.registry, on, () => 0, undefined).filter(
        (host) => host.status === 'up' && compare(this.#crowd(host, spec), crowd) < 0,
      )
    } catch (error) {
      // A predicate of `on` is the user's code.
      log.warn(`${spec.name} is not moved: ${describeError(error)}`)
      return []
    }
  }
}

function runOf({ peerId, inc }: ActorRecord): string {
  return `${peerId} ${inc}`
}
