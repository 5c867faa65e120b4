// Grants the slots of one workflow from memory. `#dispatch` is the main loop. It checks `total.atOnce` in `#mayGrant`, a
// tenant's `atOnce` and all rates in `#nextRequestOf`, and `perReplica` in `ActiveSlots.chooseWorker`. `RoundRobin.peek`
// checks the total rates too. queue.ts lists the messages of one job.
//
// A new limit is declared in kind/workflow-types.ts and kind/workflow-definition.ts. Count it in `#grant` and `free`, and in
// `#adopt` for a takeover. If `#nextRequestOf` checks a limit that tenants share, `free` must wake each tenant that it has
// blocked. `TenantQueue.waiting` has only a tenant's first requests, so skipping requests cannot reach the others.
import type { BackgroundTask } from '../../../node/async/background-task.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { startTimer, stopTimer } from '../../../node/scopes/clock.ts'
import type { Member } from '../../../patterns/service/member.ts'
import type { Kind } from '../../kind/kind.ts'
import { ENTITY_POLL_MS } from '../../kind/protocol.ts'
import { MAX_SLOTS } from '../../kind/workflow-definition.ts'
import { storeTask } from '../../store/retry-log.ts'
import { newId } from '../../transaction/invocation.ts'
import { refOf } from '../format/local-calls.ts'
import type { PendingGrant } from '../format/queue-state.ts'
import { type RunningRun, slotOf } from '../format/run.ts'
import { needsToken, requestOf, type SlotRequest } from '../format/slot-request.ts'
import { type ActiveSlot, ActiveSlots } from './active-slots.ts'
import { Backlog } from './backlog.ts'
import type { Take } from './hints.ts'
import { migrateTenants } from './migrate-tenants.ts'
import { PendingGrants } from './pending-grants.ts'
import type { QueueContext } from './queue-context.ts'
import { Rates, steadyTime } from './rates.ts'
import { RoundRobin, type TenantTurn } from './round-robin.ts'
import type { TenantQueue } from './tenant-queue.ts'

/** How often the dispatcher reads the run of a slot whose hint is overdue, or cannot come. */
const CHECK_MS = 500
/** A slot that its worker has not taken in this time is granted again. @limit Internal */
const TAKE_MS = 5_000
/** A tenant without runs is evicted from memory this long after its last grant. */
const IDLE_TENANT_MS = 10_000
/** A dispatcher that has taken its queue back from a rival keeps it for this long, and serves the rival's runs too. @limit Internal */
const DISPUTED_TERM_MS = 30_000

/** What a dispatcher needs of its replica. */
interface DispatcherHost {
  readonly isPaused: (tenant: string) => boolean
  readonly capacityOf: (worker: Member) => number
  /** Returns true if a request from the store must wait for its caller's previous start. The host then adds it later. */
  readonly holdBack: (request: SlotRequest, queuedAt: number) => boolean
  /** Whether a request must wait until the host adds an earlier request of the same tenant. */
  readonly wouldOvertake: (request: SlotRequest) => boolean
  readonly send: (worker: Member, take: Take) => void
  /** Called if another dispatcher has taken over. */
  readonly onDeposed: () => void
}

/** Lives from {@link takeOver} until {@link stop}. A replica that takes over again creates a new instance. */
export class Dispatcher {
  /** The copy of the workflow's code whose limits are enforced. */
  readonly kind: Kind
  readonly #context: QueueContext
  readonly #host: DispatcherHost
  readonly #tenantAtOnce: number
  readonly #totalAtOnce: number
  readonly #rates: Rates
  readonly #backlog: Backlog
  readonly #turns: RoundRobin
  readonly #slots = new ActiveSlots()
  readonly #grants: PendingGrants
  readonly #checks: BackgroundTask
  /** By `performance.now()`. */
  #termEndsAt = 0
  #mustCheckAllSlots = false
  #isDispatchScheduled = false
  #tokenExpiry: { readonly at: number; readonly timer: ReturnType<typeof startTimer> } | undefined

  constructor(ofReplica: QueueContext, host: DispatcherHost) {
    const scope = new CancelScope(ofReplica.scope)
    const context = { ...ofReplica, scope }
    this.kind = context.kind()
    const { limits } = this.kind.workflow!
    this.#context = context
    this.#host = host
    this.#tenantAtOnce = limits === undefined ? Infinity : (limits.atOnce ?? MAX_SLOTS)
    this.#totalAtOnce = limits?.total?.atOnce ?? Infinity
    this.#rates = new Rates(limits, limits?.total)
    this.#turns = new RoundRobin(this.#rates)
    this.#grants = new PendingGrants(context, this.#rates, this.#turns, host.onDeposed)
    this.#backlog = new Backlog(context, {
      hasSlot: (id) => this.#slots.byId.has(id),
      holdBack: host.holdBack,
      onChange: (queue) => this.#wake(queue),
      onFirstScan: (queue) => this.#turns.addFirst(queue),
    })
    this.#checks = storeTask(scope, "checking a queue's slots", ENTITY_POLL_MS, () => this.#check())
    scope.onCancel(() => stopTimer(this.#tokenExpiry?.timer))
  }

  get hasTenants(): boolean {
    return this.#backlog.queues.size > 0
  }

  /** Counts the slots and tokens that earlier dispatchers have granted, and only then grants more. @throws StoreFailed */
  async takeOver(hasRival: boolean): Promise<void> {
    const { finder, kind } = this.#context
    // This can take long, so it comes before the claim, which a rival could overwrite meanwhile.
    await migrateTenants(this.#context, this.#rates)
    if (hasRival) this.#termEndsAt = performance.now() + DISPUTED_TERM_MS
    this.#scanDuringTerm()
    // 1. Store a new epoch, so that the previous dispatcher cannot add to its pending grants.
    const { grants, tokens } = await this.#grants.claim()
    for (const token of tokens) this.#rates.adopt(token)
    // 2. Revoke those grants, so that a `take` that is still on its way does nothing.
    await Promise.all(grants.map(async (grant) => await this.#revokeOrAdopt(grant)))
    // 3. Count the running runs. No further run can take a slot now, so these hold all slots.
    for await (const { key, run } of finder.running(kind())) this.#adopt(key, run, false)

    await this.#backlog.beginFirstScan(this.#grants.lastTenant)
    this.#grants.open()
    this.dispatchSoon()
    this.#checkAllSlotsSoon()
  }

  stop(): void {
    this.#context.scope.cancel('another dispatcher takes over')
    this.#context.scope.close()
  }

  enqueue(request: SlotRequest): void {
    this.#backlog.add(request)
  }

  /** Records that a slot's run is stored as running, and has spent any token. The grant is then no longer pending. */
  recordBegun(id: string): void {
    const slot = this.#slots.byId.get(id)
    if (slot === undefined || slot.hasBegun) return
    slot.hasBegun = true
    this.#settleToken(slot, false)
    this.#grants.delete(id)
    this.dispatchSoon()
  }

  /** Frees a slot, or drops a request that has not got its slot yet. */
  free(id: string, isTokenUnused: boolean): void {
    const slot = this.#slots.byId.get(id)
    this.#backlog.recordEnded(id)
    if (slot?.hasBegun !== true) this.#grants.delete(id)
    if (slot === undefined) return
    this.#settleToken(slot, isTokenUnused)
    this.#slots.delete(slot)
    this.#wake(slot.queue)
  }

  wakeAllTenants(): void {
    for (const queue of this.#backlog.queues.values()) this.#wake(queue)
  }

  /** Reads the active slots and each tenant's first requests again, because hints may have been lost. */
  resync(): void {
    this.#backlog.scan()
    this.dispatchSoon()
    this.#checkAllSlotsSoon()
  }

  /** Looks for changes in the store that no replica knows of, such as an operator's edit. @throws StoreFailed */
  async audit(): Promise<void> {
    this.#checkAllSlotsSoon()
    await this.#backlog.audit()
  }

  // Granting slots

  /** Grants the free slots in a microtask, so that the other hints of the same commit or message count too. */
  dispatchSoon(): void {
    if (this.#isDispatchScheduled) return
    this.#isDispatchScheduled = true
    queueMicrotask(() => {
      this.#isDispatchScheduled = false
      if (this.#context.scope.cancelled) return
      this.#dispatch()
      this.#scheduleTokenExpiry()
    })
  }

  /** Gives a tenant a turn. Call it whenever the tenant may have become able to use a slot. */
  #wake(queue: TenantQueue): void {
    this.#turns.add(queue)
    this.dispatchSoon()
  }

  /** Grants one slot a turn. A tenant that cannot use its turn gets no other until `#wake` is called. */
  #dispatch(): void {
    const { workers } = this.#context.peers
    while (this.#mayGrant()) {
      const turn = this.#turns.peek()
      if (turn === undefined || this.#mustWaitFor(turn)) return
      const request = this.#nextRequestOf(turn.queue)
      if (request === undefined) {
        this.#turns.end(turn)
        continue
      }
      const worker = this.#slots.chooseWorker(request, workers, this.#host.capacityOf)
      if (worker === undefined) return
      this.#turns.end(turn)
      if (this.#isResumePoint(turn)) this.#grants.lastTenant = turn.queue.tenant
      this.#grant(turn.queue, request, worker)
      this.#turns.requeue(turn)
    }
  }

  /** Whether the whole workflow may have another slot. Its rates are checked together with a tenant's. */
  #mayGrant(): boolean {
    return this.#grants.canAdd && this.#slots.byId.size < this.#totalAtOnce
  }

  /** The request that gets a tenant's next slot, if the tenant's limits allow a slot now. */
  #nextRequestOf(queue: TenantQueue): SlotRequest | undefined {
    const { tenant, waiting } = queue
    if (waiting.length === 0 || this.#host.isPaused(tenant)) return undefined
    if (queue.activeSlots >= this.#tenantAtOnce) {
      this.#turns.markBlocked(queue)
      return undefined
    }
    const next = this.#rates.hasToken(tenant) ? waiting[0] : waiting.find((request) => !request.needsToken)
    return next === undefined || this.#host.wouldOvertake(next) ? undefined : next
  }

  /** A tenant must not lose its first turn after a takeover only because the store has not answered yet. */
  #mustWaitFor({ type, queue }: TenantTurn): boolean {
    return type === 'first' && queue.isAwaitingRead
  }

  /** Whether to store this tenant as `lastTenant`. Other turns may have overtaken tenants that still wait for theirs. */
  #isResumePoint({ type }: TenantTurn): boolean {
    return type === 'first' || (type === 'regular' && !this.#backlog.isInFirstScan)
  }

  /** Counts a slot and its token at once, and sends `take` when the grant is stored. */
  #grant(queue: TenantQueue, request: SlotRequest, worker: Member): void {
    const { key, id } = request
    const hasToken = this.#rates.isLimited && request.needsToken
    const token = hasToken ? 'token' : this.#rates.isLimited ? 'noToken' : 'noRates'
    const take: Take = ['take', key, id, token, this.#host.capacityOf(worker)]
    this.#backlog.remove(queue, request)
    this.#slots.add({ key, id, queue, peerId: worker.record.peerId, hasToken })
    if (hasToken) this.#rates.grant(queue.tenant)
    this.#grants.add(request, () => this.#host.send(worker, take))
  }

  // Tokens

  #settleToken(slot: ActiveSlot, isUnused: boolean): void {
    if (!slot.hasToken) return
    slot.hasToken = false
    if (isUnused) this.#rates.refund(slot.queue.tenant)
    else this.#spendToken(slot.queue.tenant)
  }

  #spendToken(tenant: string): void {
    const token = [tenant, steadyTime()] as const
    this.#rates.spend(token)
    this.#grants.logSpentToken(token)
  }

  #scheduleTokenExpiry(): void {
    const at = this.#rates.nextExpiry
    if (at >= (this.#tokenExpiry?.at ?? Infinity)) return
    stopTimer(this.#tokenExpiry?.timer)
    this.#tokenExpiry = { at, timer: startTimer(Math.max(0, Math.ceil(at - steadyTime())), () => this.#expireTokens()) }
  }

  #expireTokens(): void {
    this.#tokenExpiry = undefined
    for (const tenant of this.#rates.expire(steadyTime())) {
      const queue = this.#backlog.queues.get(tenant)
      if (queue !== undefined) this.#wake(queue)
    }
    // The write empties the stored log of tokens.
    if (this.#rates.nextExpiry === Infinity) this.#grants.writeSoon()
    this.dispatchSoon()
  }

  // The grants of earlier dispatchers

  /** Revokes a grant. If the run has already taken the slot, this counts its slot and token instead. */
  async #revokeOrAdopt([key, id, tenantOfToken]: PendingGrant): Promise<void> {
    const { calls, kind } = this.#context
    const ref = refOf(kind(), key)
    const isRevoked = await calls.callOnce(ref, '$revoke', id)
    if (isRevoked) return
    const run = await calls.load(ref.path)
    if (run.status === 'running' && run.slot === id) return this.#adopt(key, run, tenantOfToken !== undefined)
    if (tenantOfToken === undefined) return
    // The slot is free again, but its token may have been spent just now.
    this.#rates.grant(tenantOfToken)
    this.#spendToken(tenantOfToken)
  }

  #adopt(key: string, { slot: id, tenant, driver }: RunningRun, hadToken: boolean): void {
    if (id === undefined || this.#slots.byId.has(id)) return
    const queue = this.#backlog.queueOf(tenant!)
    const hasToken = hadToken && this.#rates.isLimited
    this.#backlog.recordEnded(id)
    this.#slots.add({ key, id, queue, peerId: driver?.peerId ?? '', hasToken })
    if (!hasToken) return
    this.#rates.grant(queue.tenant)
    this.#grants.add({ key, id, tenant: queue.tenant, needsToken: true })
  }

  // Periodic checks

  #checkAllSlotsSoon(): void {
    this.#mustCheckAllSlots = true
    this.#checks.wake()
  }

  async #check(): Promise<number> {
    // A silent replica may answer again, which no hint reports.
    this.dispatchSoon()
    this.#scanDuringTerm()
    await this.#checkSlots()
    this.#evictTenants()
    return CHECK_MS
  }

  /** No hint reports the runs that a rival's side queues. The stored id shows the rival that they are found. */
  #scanDuringTerm(): void {
    if (performance.now() >= this.#termEndsAt) return
    this.#backlog.scan()
    this.#grants.scan = newId()
    this.#grants.writeNow()
  }

  async #checkSlots(): Promise<void> {
    const workers = new Map(this.#context.peers.workers.map((worker) => [worker.record.peerId, worker]))
    const checksAll = this.#mustCheckAllSlots
    const isInDoubt = ({ peerId, hasBegun, since }: ActiveSlot): boolean =>
      checksAll || !workers.has(peerId) || (!hasBegun && performance.now() - since > CHECK_MS)
    const doubted = this.#slots.byId.values().filter(isInDoubt)
    this.#mustCheckAllSlots = false
    try {
      await Promise.all(doubted.map(async (slot) => await this.#checkSlot(slot, workers.get(slot.peerId))))
    } catch (error) {
      this.#mustCheckAllSlots ||= checksAll
      throw error
    }
  }

  /** Reads a slot's run in place of a missing hint, and revokes a slot that was not taken in time. */
  async #checkSlot({ key, id, since, hasToken }: ActiveSlot, worker: Member | undefined): Promise<void> {
    const { calls, kind, peers } = this.#context
    const ref = refOf(kind(), key)
    const ageMs = performance.now() - since
    const run = await calls.load(ref.path)
    // A stopping replica sends no hint for a run that it gives up.
    if (run.status === 'queued' && run.slot !== id) this.enqueue(requestOf(key, run))
    if (slotOf(run) !== id) return this.free(id, false)
    if (run.status === 'running') {
      if (!hasToken || run.longStep !== undefined || !needsToken(run)) this.recordBegun(id)
      // A run has no timer until its driver's first commit, so nothing else would check that driver.
      if (run.checkAt === Infinity && ageMs > TAKE_MS) await calls.callOnce(ref, '$check')
    } else if (worker === undefined || ageMs > TAKE_MS) await calls.callOnce(ref, '$revoke', id)
    else peers.probe(worker)
  }

  #evictTenants(): void {
    const evictable = this.#backlog.queues.values().filter((queue) => this.#mayEvict(queue))
    for (const queue of evictable) {
      this.#turns.delete(queue)
      this.#backlog.evict(queue)
    }
  }

  #mayEvict(queue: TenantQueue): boolean {
    const { tenant, isIdle, activeSlots, lastGrantAt } = queue
    if (activeSlots > 0) return false
    // A tenant that has had its turn makes room for the tenants that wait in the store.
    if (this.#backlog.isNearlyFull) return isIdle || lastGrantAt !== undefined
    return isIdle && !this.#rates.isCounting(tenant) && performance.now() - (lastGrantAt ?? -Infinity) > IDLE_TENANT_MS
  }
}
