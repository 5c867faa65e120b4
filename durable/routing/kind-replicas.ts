import { groupOfKind } from '../../discovery/records/overflow.ts'
import { gatewayLinkOf } from '../../features/guest/feature.ts'
import { pause, waitAtMost } from '../../node/async/wait-at-most.ts'
import { ActorDied } from '../../node/errors/errors.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { choose, serving } from '../../patterns/service/balancer.ts'
import { Member } from '../../patterns/service/member.ts'
import type { Router } from '../../patterns/service/router.ts'
import type { Routers } from '../../patterns/service/routers.ts'
import { hasStore } from './store-group.ts'

/** A replica is asked for a sign of life when a call has waited for it this long, and at most this often. */
const PROBE_MS = 1_000
/** A replica that gives no sign of life for this long loses its calls to the next one. @limit Internal */
const REPLICA_SILENCE_MS = 2_000

interface Waiter {
  readonly replica: Member
  readonly since: number
  readonly reject: (error: unknown) => void
}

/**
 * Chooses among the replicas of a kind, and passes over those that are silent or lack their store. Nothing declares a frozen
 * child dead, but a repeat is safe, so a suspicion is enough here.
 */
export class KindReplicas {
  readonly #runtime: ActorRuntime
  readonly #routers: Routers
  readonly #group: string
  readonly #waiters = new Set<Waiter>()
  readonly #probed = new Set<Member>()
  readonly #silent = new Set<Member>()
  readonly #isHealthy = (replica: Member): boolean => !this.#silent.has(replica) && hasStore(replica.record)
  #self: Member | undefined
  #timer: NodeJS.Timeout | undefined
  /** A coarse clock that ticks twice in {@link PROBE_MS}, so that calls need not read the real one. */
  #ticks = 0

  constructor(runtime: ActorRuntime, routers: Routers, kind: string) {
    this.#runtime = runtime
    this.#routers = routers
    this.#group = groupOfKind(kind)
    runtime.atEnd(() => clearInterval(this.#timer))
  }

  get router(): Router {
    return this.#routers.of(this.#group)
  }

  /** The replica for a key. @param passed replicas that have failed the call */
  choose(key: string | undefined, functionId = '', passed?: ReadonlySet<Member>): Member | undefined {
    const replicas = this.candidates(functionId)
    return choose(passed === undefined ? replicas : replicas.filter((replica) => !passed.has(replica)), key)
  }

  /** The replicas of a function that answer and have their store. It falls back to all that answer, and then to all. */
  candidates(functionId: string): readonly Member[] {
    const all = serving(this.router.members.select(), functionId)
    if (all.length === 0) return this.#drainingSelf()
    if (all.every(this.#isHealthy)) return all
    const healthy = all.filter(this.#isHealthy)
    if (healthy.length > 0) return healthy
    const answering = all.filter((replica) => !this.#silent.has(replica))
    return answering.length > 0 ? answering : all
  }

  /** A guest sees no replicas of a kind that it may not call. Its gateway then rejects with the right that it lacks. */
  refuseGuest(functionId: string, scope: CancelScope): Promise<unknown> | undefined {
    const link = gatewayLinkOf(this.#runtime)
    if (link?.lacks(`call ${functionId}`) !== true) return undefined
    // An actor of the guest's own tree needs no right, and may be about to join.
    const [kind = ''] = functionId.split('#')
    if ([...this.#runtime.discovery.state.registry.actors()].some(({ modules }) => modules.includes(kind)))
      return undefined
    return scope.run(async () => await link.rpc.portal(link.gateway).call(functionId))
  }

  /**
   * Settles like `work`, or rejects with ActorDied if the replica falls silent or loses its store, and there is another.
   * The work is not cancelled, because an unanswered cancel would get a replica killed that is only busy.
   */
  whileAnswering<T>(replica: Member, work: Promise<T>): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const waiter: Waiter = { replica, since: this.#ticks, reject }
    this.#waiters.add(waiter)
    this.#timer ??= setInterval(() => this.#tick(), PROBE_MS / 2).unref()
    work.then(
      (value) => {
        this.#waiters.delete(waiter)
        resolve(value)
      },
      (error: unknown) => {
        this.#waiters.delete(waiter)
        reject(error)
      },
    )
    return promise
  }

  /** Finds out whether a replica answers. A silent replica is passed over until it answers again. */
  probe(replica: Member): void {
    if (this.#probed.has(replica)) return
    this.#probed.add(replica)
    // A probe is never cancelled, which could get a busy replica killed. It rejects only when this actor ends.
    CancelScope.beside(this.#runtime.scope)
      .run(async () => await this.#probeUntilAnswered(replica))
      .catch(() => {})
      .finally(() => {
        this.#silent.delete(replica)
        this.#probed.delete(replica)
      })
  }

  /**
   * Returns this actor if it is a draining replica of the kind. It has left its group, but its running calls may still
   * need entities.
   */
  #drainingSelf(): Member[] {
    const { drain, discovery, self } = this.#runtime
    const record = drain.hasBegun ? discovery.state.registry.get(self.id) : undefined
    if (record?.modules.some((name) => groupOfKind(name) === this.#group) !== true) return []
    this.#self ??= Object.assign(new Member(this.#runtime, record), { isRegistered: true })
    return [this.#self]
  }

  async #probeUntilAnswered(replica: Member): Promise<void> {
    const scopes = [this.#runtime.scope]
    let answer: Promise<boolean> | undefined
    do {
      // Unlike a ping, this request does not queue behind calls.
      answer ??= replica.portal.describe().then(
        () => true,
        (error: unknown) => !(error instanceof ActorDied),
      )
      const hasAnswered = await waitAtMost(REPLICA_SILENCE_MS, answer, { scopes })
      if (hasAnswered === true) this.#silent.delete(replica)
      else this.#silent.add(replica)
      if (hasAnswered === undefined) continue
      answer = undefined
      await pause(PROBE_MS, { scopes })
    } while (this.#silent.has(replica) && this.router.members.known().includes(replica))
  }

  /**
   * Why a waiting call should move to another replica, if it should. A draining replica has left its store's group too,
   * but is not among `replicas`, and so keeps its calls.
   */
  #failoverReason(replica: Member, replicas: readonly Member[]): string | undefined {
    if (this.#silent.has(replica))
      return replicas.every((one) => this.#silent.has(one))
        ? undefined
        : `it has not answered for ${REPLICA_SILENCE_MS} ms`
    const lacksStore = !hasStore(replica.record) && replicas.includes(replica)
    return lacksStore && replicas.some(this.#isHealthy) ? 'it cannot use its store' : undefined
  }

  #tick(): void {
    this.#ticks += 1
    const replicas = this.router.members.select()
    for (const waiter of this.#waiters) {
      const { replica, since, reject } = waiter
      if (this.#ticks - since >= 2) this.probe(replica)
      const why = this.#failoverReason(replica, replicas)
      if (why === undefined) continue
      this.#waiters.delete(waiter)
      reject(new ActorDied(replica.portal, why, { lost: true }))
    }
    if (this.#waiters.size > 0) return
    clearInterval(this.#timer)
    this.#timer = undefined
  }
}
