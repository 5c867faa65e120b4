import { gatewayLinkOf } from '../../../features/guest/feature.ts'
import { pause, waitAtMost } from '../../../node/async/wait-at-most.ts'
import { ActorDied } from '../../../node/errors/errors.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { choose, serving } from '../../../patterns/service/balancer.ts'
import { Member } from '../../../patterns/service/member.ts'
import type { Router } from '../../../patterns/service/router.ts'
import type { Routers } from '../../../patterns/service/routers.ts'
import { groupOf } from '../kind.ts'
import { hasStore } from '../store-group.ts'

/** A member is asked for a sign of life when a call has waited for it this long, and at most this often. */
const PROBE_MS = 1_000
/** A replica that gives no sign of life for this long loses its calls to the next one. @limit Entities */
const MEMBER_SILENCE_MS = 2_000

interface Waiter {
  readonly member: Member
  readonly since: number
  readonly reject: (error: unknown) => void
}

/**
 * Chooses among the members of a kind, and passes over those that are silent or lack their store. Nothing declares a frozen
 * child dead, but a repeat is safe, so a suspicion is enough here.
 */
export class KindMembers {
  readonly #runtime: ActorRuntime
  readonly #routers: Routers
  readonly #group: string
  readonly #waiters = new Set<Waiter>()
  readonly #probed = new Set<Member>()
  readonly #silent = new Set<Member>()
  readonly #isFit = (member: Member): boolean => !this.#silent.has(member) && hasStore(member.record)
  #self: Member | undefined
  #timer: NodeJS.Timeout | undefined
  /** Counts half of {@link PROBE_MS}, so that calls need not read a clock. */
  #ticks = 0

  constructor(runtime: ActorRuntime, routers: Routers, kind: string) {
    this.#runtime = runtime
    this.#routers = routers
    this.#group = groupOf(kind)
    runtime.atEnd(() => clearInterval(this.#timer))
  }

  get router(): Router {
    return this.#routers.of(this.#group)
  }

  /** The member for a key. @param passed members that have failed the call */
  choose(key: string | undefined, functionId = '', passed?: ReadonlySet<Member>): Member | undefined {
    const members = this.candidates(functionId)
    return choose(passed === undefined ? members : members.filter((member) => !passed.has(member)), key)
  }

  /** The members that serve a function and are fit, or else those that answer, or else all. */
  candidates(functionId: string): readonly Member[] {
    const all = serving(this.router.members.select(), functionId)
    if (all.length === 0) return this.#drainingSelf()
    if (all.every(this.#isFit)) return all
    const fit = all.filter(this.#isFit)
    if (fit.length > 0) return fit
    const answering = all.filter((member) => !this.#silent.has(member))
    return answering.length > 0 ? answering : all
  }

  /** A guest sees no members of a kind that it may not call. Its gateway then rejects with the right that it lacks. */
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
   * Settles like `work`, or rejects with ActorDied if the member falls silent or loses its store, and there is another.
   * The work is not cancelled, because an unanswered cancel would get a member killed that is only busy.
   */
  whileAnswering<T>(member: Member, work: Promise<T>): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const waiter: Waiter = { member, since: this.#ticks, reject }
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

  /** Finds out whether a member answers. One that does not is passed over until it does. */
  probe(member: Member): void {
    if (this.#probed.has(member)) return
    this.#probed.add(member)
    // A probe is never cancelled, for the same reason as a call. It rejects only when this actor ends.
    CancelScope.beside(this.#runtime.scope)
      .run(async () => await this.#probeUntilAnswered(member))
      .catch(() => {})
      .finally(() => {
        this.#silent.delete(member)
        this.#probed.delete(member)
      })
  }

  /** The last member has left its group when it drains, but its calls may still need entities. */
  #drainingSelf(): Member[] {
    const { drain, discovery, self } = this.#runtime
    const record = drain.hasBegun ? discovery.state.registry.get(self.id) : undefined
    if (record?.modules.some((name) => groupOf(name) === this.#group) !== true) return []
    this.#self ??= Object.assign(new Member(this.#runtime, record), { isRegistered: true })
    return [this.#self]
  }

  async #probeUntilAnswered(member: Member): Promise<void> {
    const scopes = [this.#runtime.scope]
    let answer: Promise<boolean> | undefined
    do {
      // Unlike a ping, this request does not queue behind calls.
      answer ??= member.portal.describe().then(
        () => true,
        (error: unknown) => !(error instanceof ActorDied),
      )
      const hasAnswered = await waitAtMost(MEMBER_SILENCE_MS, answer, { scopes })
      if (hasAnswered === true) this.#silent.delete(member)
      else this.#silent.add(member)
      if (hasAnswered === undefined) continue
      answer = undefined
      await pause(PROBE_MS, { scopes })
    } while (this.#silent.has(member) && this.router.members.known().includes(member))
  }

  /** A draining member has left all its groups, but is no longer among `members`, and finishes its calls. */
  #whyToLeave(member: Member, members: readonly Member[]): string | undefined {
    if (this.#silent.has(member))
      return members.every((one) => this.#silent.has(one))
        ? undefined
        : `it has not answered for ${MEMBER_SILENCE_MS} ms`
    const lacksStore = !hasStore(member.record) && members.includes(member)
    return lacksStore && members.some(this.#isFit) ? 'it cannot use its store' : undefined
  }

  #tick(): void {
    this.#ticks += 1
    const members = this.router.members.select()
    for (const waiter of this.#waiters) {
      const { member, since, reject } = waiter
      if (this.#ticks - since >= 2) this.probe(member)
      const why = this.#whyToLeave(member, members)
      if (why === undefined) continue
      this.#waiters.delete(waiter)
      reject(new ActorDied(member.portal, why, { lost: true }))
    }
    if (this.#waiters.size > 0) return
    clearInterval(this.#timer)
    this.#timer = undefined
  }
}
