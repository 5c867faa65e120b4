// Finds the requests that applications' transactions have committed. It keeps no cursor, because they commit in any order.
import { areaLog } from '../../../node/actor/log.ts'
import type { BackgroundTask } from '../../../node/async/background-task.ts'
import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import { currentScope, untilCancelled } from '../../../node/scopes/cancel-scope.ts'
import type { Refusal } from '../../kind/protocol.ts'
import { isRootKey } from '../../kind/run-names.ts'
import { RetryLog, storeTask } from '../../store/retry-log.ts'
import type { StoredTimer } from '../../store/store.ts'
import type { Owners } from '../../timers/owners.ts'
import type { Work } from '../../timers/work.ts'
import { Batcher, storeRefusal } from '../../transaction/batches.ts'
import { Deliveries, type Delivery, type DeliveryOptions } from './deliveries.ts'
import { ticketOf } from '../format/read-request.ts'

/** How often a replica looks for requests, with one query for all workflows. @limit Internal */
const INBOX_POLL_MS = 250
/**
 * A poll that takes the server this long has scanned many dead or uncommitted rows. Polls then pause for a second for
 * each millisecond, or until a new request comes.
 * @limit Internal, with MAX_SLOW_POLL_PAUSE_MS
 */
const SLOW_POLL_MS = 3
const MAX_SLOW_POLL_PAUSE_MS = 30_000
/** A request that a replica has seen for so long is no longer left to its key's owner, which may be frozen. @limit Internal */
const INBOX_TAKE_OVER_MS = 400
/** A workflow whose oldest request stays for so long is named in a warning. @limit Internal */
const INBOX_WARNING_MS = 30_000
/** How often a replica deletes the results of `once` that have no run. @limit Internal */
const ORPHAN_SWEEP_MS = 60_000
/** The messages with which an entity starts and cancels a run. */
const SENT_REQUESTS: ReadonlySet<string> = new Set(['$begin', '$beginWith', '$stop'])

export interface InboxOptions extends DeliveryOptions {
  readonly owners: Owners
}

interface Head {
  readonly id: string
  /** When it was first seen, by `performance.now()`. */
  readonly since: number
  warning?: string
}

/** A request as this replica has first seen it. The one before it may since have left the store, but not yet reached the queue. */
interface Seen extends Pick<Delivery, 'after'> {
  /** By `performance.now()`. */
  readonly since: number
}

export class Inbox {
  readonly #options: InboxOptions
  readonly #deliveries: Deliveries
  readonly #lookUps: Batcher<string, string | undefined>
  readonly #log: RetryLog
  /** The tasks that apply requests. Each workflow has its own, so that its backlog delays no other. */
  readonly #drains = new Map<string, BackgroundTask>()
  /** By workflow and id, the requests of the last page. */
  readonly #seen = new Map<string, ReadonlyMap<string, Seen>>()
  /** The oldest request of each workflow that this replica does not serve. */
  #heads = new Map<string, Head>()
  /** Until this time, by `performance.now()`, a poll runs only if a cheaper query suggests new requests. */
  #quietUntil = 0

  constructor(options: InboxOptions) {
    this.#options = options
    this.#deliveries = new Deliveries(options)
    this.#lookUps = new Batcher((paths) => options.stored.lastRequests(paths))
    this.#log = new RetryLog(options.scope)
  }

  /** Runs until the actor is cancelled. */
  start(workflows: readonly string[]): void {
    const { scope } = this.#options
    for (const workflow of workflows) {
      const drain = storeTask(scope, "reading transactions' requests", INBOX_POLL_MS, () => this.#drain(workflow))
      this.#drains.set(workflow, drain)
    }
    storeTask(scope, "polling for transactions' requests", INBOX_POLL_MS, () => this.#poll()).wake()
    storeTask(scope, 'deleting old results of once', ORPHAN_SWEEP_MS, () => this.#sweep()).wake()
  }

  /** Applies a run's committed requests now, so that the caller who has committed them sees their effect. */
  async catchUp(path: string): Promise<Refusal | undefined> {
    return await untilCancelled(currentScope(), this.#catchUp(path).catch(storeRefusal))
  }

  /** Applies the requests that are older than an entity's start or cancel of their run. @throws StoreFailed */
  async catchUpBefore({ timer, key, functionName }: Work): Promise<void> {
    if (SENT_REQUESTS.has(functionName) && isRootKey(key)) await this.#catchUp(timer.path, timer.due)
  }

  /** @throws StoreFailed */
  readonly hasRequests = async (path: string): Promise<boolean> => (await this.#lookUps.ask(path)) !== undefined

  warnings(): string[] {
    return [...this.#heads.values()].flatMap(({ warning }) => warning ?? [])
  }

  async #catchUp(path: string, untilMs = Infinity): Promise<undefined> {
    if (!(await this.hasRequests(path))) return
    const requests = await this.#options.stored.ofRun(path)
    const last = requests.findLastIndex((request) => Math.floor(ticketOf(request) / 1_000) <= untilMs)
    const deliveries = requests.slice(0, last + 1).map((request) => ({ request }))
    await this.#deliveries.deliver(path, deliveries)
  }

  async #poll(): Promise<number> {
    const { stored } = this.#options
    if (performance.now() < this.#quietUntil && !(await stored.mayHaveNewRequests([...this.#drains.keys()])))
      return INBOX_POLL_MS
    this.#quietUntil = 0
    const { heads, ms } = await stored.heads()
    const unserved = heads.filter(({ workflow }) => !this.#drains.has(workflow))
    if (ms >= SLOW_POLL_MS && unserved.length === heads.length)
      this.#quietUntil = performance.now() + Math.min(1_000 * ms, MAX_SLOW_POLL_PAUSE_MS)
    this.#heads = new Map(unserved.map(({ workflow, id }) => [workflow, this.#followHead(workflow, id)]))
    for (const { workflow } of heads) this.#drains.get(workflow)?.wake()
    return INBOX_POLL_MS
  }

  #followHead(workflow: string, id: string): Head {
    const head = this.#heads.get(workflow)
    if (head?.id !== id) return { id, since: performance.now() }
    if (head.warning !== undefined || performance.now() - head.since < INBOX_WARNING_MS) return head
    head.warning =
      `transactions have made requests to the workflow ${JSON.stringify(workflow)}, which no replica takes: ` +
      "start an actor that has it in its modules. If the name is wrong, remove them with 'greenroom entities erase'"
    areaLog('store').warn(head.warning)
    return head
  }

  /** Applies pages of requests until one makes no progress. The next poll finds the rest. */
  async #drain(workflow: string): Promise<void> {
    const { owners, scope } = this.#options
    while (owners.isActive(workflow)) {
      const runs = await this.#nextRuns(workflow)
      const delivering = Promise.all(runs.map(([path, deliveries]) => this.#tryDelivering(path, deliveries)))
      // A slow check of arguments, or a busy run, must not hold up the next page. Its delivery goes on in the
      // background.
      const outcomes = await waitAtMost(INBOX_POLL_MS, delivering, { scopes: [scope] })
      if (outcomes?.includes(true) === false) return
    }
  }

  /** Reads a workflow's first page, and returns this replica's share by path. */
  async #nextRuns(workflow: string): Promise<[string, Delivery[]][]> {
    const { stored, owners } = this.#options
    const page = await stored.ofWorkflow(workflow)
    const now = performance.now()
    const seeNew = (previous: StoredTimer | undefined): Seen => ({ since: now, after: previous && ticketOf(previous) })
    const seen = new Map(page.map(({ id }, at) => [id, this.#seen.get(workflow)?.get(id) ?? seeNew(page[at - 1])]))
    this.#seen.set(workflow, seen)
    const isDue = ({ request }: Delivery): boolean =>
      owners.isOwn(request) || now - seen.get(request.id)!.since >= INBOX_TAKE_OVER_MS
    const deliveries = page.map((request) => ({ request, after: seen.get(request.id)!.after }))
    const runs = Map.groupBy(deliveries, ({ request }) => request.path)
    return [...runs].filter(([path, [first]]) => !this.#deliveries.isBusy(path) && isDue(first!))
  }

  async #tryDelivering(path: string, deliveries: readonly Delivery[]): Promise<boolean> {
    try {
      await this.#deliveries.deliver(path, deliveries)
      return true
    } catch (error) {
      this.#log.report("applying a transaction's request", error)
      return false
    }
  }

  async #sweep(): Promise<number> {
    await this.#options.stored.deleteOrphans()
    return ORPHAN_SWEEP_MS
  }
}
