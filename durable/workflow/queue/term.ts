// One replica's time as the dispatcher of a workflow: the takeover, and the upkeep of its holders and lines.
import type { BackgroundTask } from '../../../node/async/background-task.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import type { Member } from '../../../patterns/service/member.ts'
import type { Kind } from '../../kind/kind.ts'
import { ENTITY_POLL_MS } from '../../kind/protocol.ts'
import { storeTask } from '../../store/retry-log.ts'
import { refOf } from '../format/local-calls.ts'
import { slotOf } from '../format/run.ts'
import { Dispatcher, type DispatcherHost } from './dispatcher.ts'
import type { Holder } from './active-slots.ts'
import type { Line } from './tenant-queue.ts'
import type { QueueContext } from './queue-context.ts'
import { needsToken, requestOf } from '../format/slot-request.ts'
import { storedTenants, takeOver, takeOverTenant } from './take-over.ts'

/** How often the rows of holders are read from which no hint can be expected. */
const CHECK_MS = 500
/** A slot that a replica has not taken in this time is handed out again. @limit Internal */
const TAKE_MS = 5_000
/** A tenant without runs is forgotten after this long. */
const IDLE_LINE_MS = 10_000
/** Tenants whose rows are written at a time. */
const FENCES_AT_ONCE = 256

export class Term {
  readonly dispatcher: Dispatcher
  /** The code whose limits it keeps. */
  readonly kind: Kind
  readonly #context: QueueContext
  readonly #checks: BackgroundTask
  readonly #fences: BackgroundTask
  readonly #unfenced = new Set<Line>()
  #checksAll = false

  constructor(outer: QueueContext, host: DispatcherHost) {
    const scope = new CancelScope(outer.scope)
    this.kind = outer.kind()
    this.#context = { ...outer, scope }
    this.#checks = storeTask(scope, "checking a queue's slots", ENTITY_POLL_MS, () => this.#check())
    this.#fences = storeTask(scope, "claiming a queue's tenants", ENTITY_POLL_MS, () => this.#fenceAll())
    this.dispatcher = new Dispatcher(this.#context, host, (line) => {
      this.#unfenced.add(line)
      this.#fences.wake()
    })
  }

  /** @throws StoreFailed */
  async begin(): Promise<void> {
    await takeOver(this.#context, this.dispatcher)
    this.#checkAll()
    // Their rows are deleted with their lines.
    for await (const tenant of storedTenants(this.#context)) this.dispatcher.backlog.lineOf(tenant)
  }

  end(): void {
    this.#context.scope.cancel('another dispatcher takes over')
    this.#context.scope.close()
  }

  /** Lets replicas of release 0.5.0 serve the idle tenants again. Call it after {@link end}. @throws StoreFailed */
  async unfenceIdle(): Promise<void> {
    const { calls, kind } = this.#context
    const { backlog, holders, rates } = this.dispatcher
    // A drain ends runs after the term.
    const dropIfOver = async (holder: Holder): Promise<void> => {
      const run = await calls.load(refOf(kind(), holder.key).path)
      if (slotOf(run) === undefined) this.dispatcher.free(holder.id, false)
    }
    await Promise.all(holders.all.values().map(dropIfOver))
    const idle = backlog.lines
      .values()
      .filter(({ isIdle, fence, tenant }) => isIdle && fence !== undefined && !rates.isCounting(tenant))
    await Promise.all(
      idle.map(async ({ tenant, fence }) => await calls.callOnce(refOf(kind(), tenant), '$unfence', fence!)),
    )
  }

  /** Makes up for hints that are known to be lost. */
  resync(): void {
    this.dispatcher.backlog.scan()
    this.dispatcher.dispatchSoon()
    this.#checkAll()
  }

  /** Makes up for changes that no replica knows of, such as an operator's edit. @throws StoreFailed */
  async audit(): Promise<void> {
    this.#checkAll()
    await this.dispatcher.backlog.audit()
  }

  #checkAll(): void {
    this.#checksAll = true
    this.#checks.wake()
  }

  async #fenceAll(): Promise<void> {
    const fence = async (line: Line): Promise<void> => {
      await takeOverTenant(this.#context, this.dispatcher, line)
      this.#unfenced.delete(line)
    }
    while (this.#unfenced.size > 0 && !this.#context.scope.cancelled) {
      // The first slot of a new line then waits for one commit, and not for two.
      this.dispatcher.window.writeNow()
      await Promise.all(this.#unfenced.values().take(FENCES_AT_ONCE).map(fence))
    }
  }

  async #check(): Promise<number> {
    // A replica may have become fit again.
    this.dispatcher.dispatchSoon()
    await this.#checkHolders()
    await this.#closeLines()
    return CHECK_MS
  }

  async #checkHolders(): Promise<void> {
    const workers = new Map(this.#context.peers.workers.map((worker) => [worker.record.peerId, worker]))
    const checksAll = this.#checksAll
    const isInDoubt = ({ peerId, hasBegun, since }: Holder): boolean =>
      checksAll || !workers.has(peerId) || (!hasBegun && performance.now() - since > CHECK_MS)
    const doubted = this.dispatcher.holders.all.values().filter(isInDoubt)
    this.#checksAll = false
    try {
      await Promise.all(doubted.map(async (holder) => await this.#checkHolder(holder, workers.get(holder.peerId))))
    } catch (error) {
      this.#checksAll ||= checksAll
      throw error
    }
  }

  async #checkHolder({ key, id, since, hasToken }: Holder, worker: Member | undefined): Promise<void> {
    const { calls, kind, peers } = this.#context
    const ref = refOf(kind(), key)
    const ageMs = performance.now() - since
    const run = await calls.load(ref.path)
    // A stopping replica sends no hint for a run that it gives up.
    if (run.status === 'queued' && run.slot !== id) this.dispatcher.backlog.add(requestOf(key, run))
    if (slotOf(run) !== id) return this.dispatcher.free(id, false)
    if (run.status === 'running') {
      if (!hasToken || run.longStep !== undefined || !needsToken(run)) this.dispatcher.recordBegun(id)
      // A run has no timer until its first commit, so nothing else would check its driver.
      if (run.checkAt === Infinity && ageMs > TAKE_MS) await calls.callOnce(ref, '$check')
    } else if (worker === undefined || ageMs > TAKE_MS) await calls.callOnce(ref, '$revoke', id)
    else peers.probe(worker)
  }

  async #closeLines(): Promise<void> {
    const { calls, kind } = this.#context
    const { backlog } = this.dispatcher
    const closed = backlog.lines
      .values()
      .filter((line) => this.#mayClose(line))
      .take(8 * FENCES_AT_ONCE)
      .toArray()
    for (const line of closed) this.dispatcher.close(line)
    await Promise.all(
      closed.map(async ({ tenant, fence }) => await calls.call(refOf(kind(), tenant), '$unfence', fence!)),
    )
  }

  #mayClose(line: Line): boolean {
    const { backlog, rates } = this.dispatcher
    if (line.fence === undefined || line.held > 0) return false
    // A tenant that has had its turn makes room for those that wait in the store.
    if (backlog.isCrowded) return line.isIdle || line.heldAt !== undefined
    return (
      line.isIdle && !rates.isCounting(line.tenant) && performance.now() - (line.heldAt ?? -Infinity) > IDLE_LINE_MS
    )
  }
}
