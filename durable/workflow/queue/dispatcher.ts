// Hands out the slots of one workflow from memory. See "Queues" in docs/internals/workflows.md.
import { startTimer, stopTimer } from '../../../node/scopes/clock.ts'
import type { Member } from '../../../patterns/service/member.ts'
import { MAX_SLOTS } from '../../kind/workflow-definition.ts'
import type { RunningRun } from '../format/run.ts'
import { Backlog } from './backlog.ts'
import type { Take } from './hints.ts'
import { type Holder, Holders } from './active-slots.ts'
import type { Line } from './tenant-queue.ts'
import type { QueueContext } from './queue-context.ts'
import type { WindowEntry } from '../format/queue-state.ts'
import { Rates, steadyTime } from './rates.ts'
import type { SlotRequest } from '../format/slot-request.ts'
import { Window } from './pending-grants.ts'

/** What a dispatcher needs of its replica. */
export interface DispatcherHost {
  readonly isPaused: (tenant: string) => boolean
  readonly roomOf: (worker: Member) => number
  readonly postpones: (request: SlotRequest, queuedAt: number) => boolean
  readonly send: (worker: Member, take: Take) => void
  /** Called if another dispatcher has claimed the queue. */
  readonly onLost: () => void
}

export class Dispatcher {
  readonly holders = new Holders()
  readonly backlog: Backlog
  readonly window: Window
  readonly rates: Rates
  readonly #context: QueueContext
  readonly #host: DispatcherHost
  readonly #atOnce: number
  readonly #totalAtOnce: number
  /** The lines that may be able to use a slot, in the order of their turns. */
  readonly #turns = new Set<Line>()
  /** The same while no token is left for any. The lines that need one keep their places in `#turns` meanwhile. */
  readonly #turnsWithoutToken = new Set<Line>()
  /** The lines that were waiting at the takeover, and have had no turn since. They come before all others. */
  readonly #firstTurns = new Set<Line>()
  /** The lines that wait for one of their own slots, or for their fence. */
  readonly #blocked = new Set<Line>()
  #expiry: { readonly at: number; readonly timer: ReturnType<typeof startTimer> } | undefined
  #isPlanned = false

  /** @param onOpen gets each new line, which has no slots until it has a fence */
  constructor(context: QueueContext, host: DispatcherHost, onOpen: (line: Line) => void) {
    const { limits } = context.kind().workflow!
    this.#context = context
    this.#host = host
    this.#atOnce = limits === undefined ? Infinity : (limits.atOnce ?? MAX_SLOTS)
    this.#totalAtOnce = limits?.total?.atOnce ?? Infinity
    this.rates = new Rates(limits, limits?.total)
    this.window = new Window(context, this.rates, { predict: (count) => this.#predict(count), onLost: host.onLost })
    this.backlog = new Backlog(context, {
      isHeld: (id) => this.holders.all.has(id),
      postpones: host.postpones,
      onOpen,
      onChange: (line) => this.wake(line),
      onFound: (line) => line.heldAt === undefined && this.#firstTurns.add(line),
    })
    context.scope.onCancel(() => stopTimer(this.#expiry?.timer))
  }

  /** Looks at a line again, because something has changed for it. */
  wake(line: Line): void {
    this.#blocked.delete(line)
    if (line.waiting.length > 0) {
      this.#turns.add(line)
      if (this.rates.isLimited) this.#turnsWithoutToken.add(line)
    }
    this.dispatchSoon()
  }

  /** Hands out the free slots, after the other hints of this commit or request. */
  dispatchSoon(): void {
    if (this.#isPlanned) return
    this.#isPlanned = true
    queueMicrotask(() => {
      this.#isPlanned = false
      if (this.#context.scope.cancelled) return
      this.#dispatch()
      this.#planExpiry()
    })
  }

  /** Counts a slot that another dispatcher has handed out. */
  inherit(key: string, { slot: id, tenant, driver }: RunningRun, hadToken: boolean): void {
    if (id === undefined || this.holders.all.has(id)) return
    const line = this.backlog.lineOf(tenant!)
    const hasToken = hadToken && this.rates.isLimited
    this.backlog.recordEnded(id)
    this.holders.add({
      key,
      id,
      line,
      peerId: driver?.peerId ?? '',
      since: performance.now(),
      hasToken,
      hasBegun: false,
    })
    if (!hasToken) return
    this.rates.grant(line.tenant)
    this.window.keep([key, id, line.tenant])
  }

  recordBegun(id: string): void {
    const holder = this.holders.all.get(id)
    if (holder === undefined || holder.hasBegun) return
    holder.hasBegun = true
    this.#settleToken(holder, false)
    this.window.drop(id)
    this.dispatchSoon()
  }

  /** Frees a slot, or forgets the request for it. */
  free(id: string, isTokenUnused: boolean): void {
    const holder = this.holders.all.get(id)
    this.backlog.recordEnded(id)
    if (holder?.hasBegun !== true) this.window.drop(id)
    if (holder === undefined) return
    this.#settleToken(holder, isTokenUnused)
    this.holders.delete(holder)
    this.wake(holder.line)
  }

  /** Counts a granted token as spent now. */
  spendToken(tenant: string): void {
    const token = [tenant, steadyTime()] as const
    this.rates.spend(token)
    this.window.log.add(token)
  }

  /** Forgets a line that holds no slot. */
  close(line: Line): void {
    for (const lines of [this.#turns, this.#turnsWithoutToken, this.#firstTurns, this.#blocked]) lines.delete(line)
    this.backlog.close(line)
  }

  #dispatch(): void {
    const { workers } = this.#context.peers
    while (this.window.hasRoom && this.holders.all.size < this.#totalAtOnce) {
      const turns = this.rates.hasToken() ? this.#turns : this.#turnsWithoutToken
      const [first] = this.rates.hasToken() ? this.#firstTurns : []
      const [line] = first === undefined ? turns : [first]
      // A line keeps its first turn until its fence and its requests have come.
      if (line === undefined || first?.isOpening === true) return
      const request = this.#nextOf(line)
      const worker = request && this.holders.chooseWorker(request, workers, this.#host.roomOf)
      if (request !== undefined && worker === undefined) return
      turns.delete(line)
      if (line === first) this.#firstTurns.delete(line)
      if (request === undefined) continue
      if (line === first || this.#isInRotation(turns)) this.window.lastTenant = line.tenant
      this.#grant(line, request, worker!)
      if (line.waiting.length > 0) turns.add(line)
    }
  }

  /** Whether a turn follows the order of all tenants. Only then may a successor go on from it. */
  #isInRotation(turns: ReadonlySet<Line>): boolean {
    return turns === this.#turns && !this.backlog.isInFirstScan
  }

  /** The request that gets a line's next slot, if its tenant's limits allow one. */
  #nextOf(line: Line): SlotRequest | undefined {
    const { tenant, waiting } = line
    if (waiting.length === 0 || this.#host.isPaused(tenant)) return undefined
    if (line.fence === undefined || line.held >= this.#atOnce) return void this.#blocked.add(line)
    return this.rates.hasToken(tenant) ? waiting[0] : waiting.find(({ needsToken }) => !needsToken)
  }

  #grant(line: Line, request: SlotRequest, worker: Member): void {
    const { key, id } = request
    const hasToken = this.rates.isLimited && request.needsToken
    const grant = hasToken ? 'token' : this.rates.isLimited ? 'noToken' : 'noRates'
    const take: Take = ['take', key, id, grant, this.#host.roomOf(worker)]
    this.backlog.remove(line, request)
    this.holders.add({
      key,
      id,
      line,
      peerId: worker.record.peerId,
      since: performance.now(),
      hasToken,
      hasBegun: false,
    })
    if (hasToken) this.rates.grant(line.tenant)
    this.window.keep(this.#entryOf(request), () => this.#host.send(worker, take))
  }

  #settleToken(holder: Holder, isUnused: boolean): void {
    if (!holder.hasToken) return
    holder.hasToken = false
    if (isUnused) this.rates.refund(holder.line.tenant)
    else this.spendToken(holder.line.tenant)
  }

  *#predict(count: number): Generator<WindowEntry> {
    const next = [this.#firstTurns, this.#turns, this.#blocked].map((some) => some.values().take(count).toArray())
    const lines = new Set(next.flat())
    const share = Math.ceil(count / lines.size)
    for (const { waiting } of lines) for (const request of waiting.slice(0, share)) yield this.#entryOf(request)
  }

  #entryOf({ key, id, tenant, needsToken }: SlotRequest): WindowEntry {
    return this.rates.isLimited && needsToken ? [key, id, tenant] : [key, id]
  }

  #planExpiry(): void {
    const at = this.rates.nextExpiry
    if (at >= (this.#expiry?.at ?? Infinity)) return
    stopTimer(this.#expiry?.timer)
    this.#expiry = { at, timer: startTimer(Math.max(0, Math.ceil(at - steadyTime())), () => this.#expireTokens()) }
  }

  #expireTokens(): void {
    this.#expiry = undefined
    for (const tenant of this.rates.expire(steadyTime())) {
      const line = this.backlog.lines.get(tenant)
      if (line !== undefined) this.wake(line)
    }
    if (this.rates.nextExpiry === Infinity) this.window.writeSoon()
    this.dispatchSoon()
  }
}
