import { Semaphore } from '../../node/async/semaphore.ts'
import { TransientMap } from '../../node/async/transient-map.ts'
import { WaitQueue } from '../../node/async/wait-queue.ts'
import { LimitExceeded } from '../../node/errors/errors.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { GuestLoad } from '../../rpc/callee/dispatcher.ts'
import { MAX_TASKS_PER_PEER } from '../../rpc/callee/served-lane.ts'
import type { Task } from '../../rpc/callee/task.ts'
import { HeapBudget, strangersBudget } from '../../rpc/codec/heap-budget.ts'
import { MAX_UNCLAIMED_STREAMS } from '../../rpc/streams/stream-arrivals.ts'
import { ByteLimiter } from './byte-limiter.ts'
import { SentValues } from './sent-values.ts'

/** A cancelled call counts against `maxCalls` until its function stops, but at most this long. @limit Internal */
const GUEST_CANCEL_MS = 60_000
/**
 * The calls of one user's pages, or of one invitation's, that wait for a place among `maxCalls`, and how long each waits.
 * @limit Pages, with PAGE_CALL_WAIT_MS
 */
const PAGE_CALLS_WAITING = 2_048
const PAGE_CALL_WAIT_MS = 30_000
/** One user's lists of entities that run at a time. Others wait. @limit Internal */
// Each reads all keys of its kind, and holds a page of them.
const USER_LISTS = 2

/** A limit's name, and the end of the message for a request above it. */
type Refusal = readonly [limit: string, advice: string]

export interface QuotaLimits {
  readonly maxCalls: number
  readonly maxWatches: number
  readonly maxBytesPerSecond: number
  /** Of the gateway's heap, for decoded values. */
  readonly heapShare: number
  readonly ofCalls: Refusal
  readonly ofWatches: Refusal
}

/** The resources that all connections of one invitation, or of one user, share at a gateway. */
export class GuestQuota<Connection = unknown> implements GuestLoad {
  /** Stands for the peer, because limits per peer id mean nothing when anyone can make a new key. */
  readonly id: string
  readonly connections = new Set<Connection>()
  /** The running calls and subscriptions. */
  readonly calls = new TransientMap<Task, Task>()
  readonly bytes: ByteLimiter
  readonly heap: HeapBudget
  unanswered = 0
  readonly #limits: QuotaLimits
  #streams = 0
  #running = 0
  #subscriptions = 0
  #watches = 0
  // Most users need none of these.
  #waiting: WaitQueue | undefined
  #lists: Semaphore | undefined
  #sentValues: SentValues | undefined

  constructor(id: string, limits: QuotaLimits) {
    this.id = id
    this.#limits = limits
    this.bytes = new ByteLimiter(limits.maxBytesPerSecond)
    this.heap = new HeapBudget(limits.heapShare, strangersBudget, true)
  }

  /** All connections together may queue as many calls as one member, beside those that run and their directories. */
  get maxUnanswered(): number {
    return MAX_TASKS_PER_PEER + 2 * this.#limits.maxCalls + this.#limits.maxWatches + this.connections.size
  }

  /** Each connection may have a lane, a directory and a stream of watches. */
  get #maxStreams(): number {
    return 2 * this.#limits.maxCalls + this.#subscriptions + 3 * this.connections.size + MAX_UNCLAIMED_STREAMS
  }

  get lists(): Semaphore {
    this.#lists ??= new Semaphore(USER_LISTS, this.#limits.maxCalls, () => this.#tooManyCalls())
    return this.#lists
  }

  get sentValues(): SentValues {
    this.#sentValues ??= new SentValues()
    return this.#sentValues
  }

  /** Whether forgetting it would reset none of its limits. */
  get isIdle(): boolean {
    return this.connections.size + this.unanswered === 0 && this.bytes.isFull
  }

  /**
   * Counts a call until its reply has been sent, so that unread results cannot pile up. Returns a promise only if it must wait.
   *
   * @throws LimitExceeded, Cancelled
   */
  beginCall(call: Task, mayWait: boolean): Promise<void> | undefined {
    if (this.#running >= this.#limits.maxCalls) {
      if (!mayWait) throw this.#tooManyCalls()
      return this.#waitForPlace(call)
    }
    this.#running += 1
    this.#count(call, () => this.#passPlaceOn())
    return undefined
  }

  /** Counts a stream that stays open, and so must not take the place of a call. @throws LimitExceeded */
  beginSubscription(call: Task): void {
    const { maxCalls, ofCalls } = this.#limits
    if (this.#subscriptions >= maxCalls) throw tooMany(`${maxCalls} subscriptions are open`, ofCalls)
    this.#subscriptions += 1
    this.#count(call, () => {
      this.#subscriptions -= 1
    })
  }

  /** Counts a libp2p stream or a channel. A channel on the lane may wait with its call. */
  beginStream(isOnLane: boolean): () => void {
    if (this.#streams >= this.#maxStreams + (isOnLane ? PAGE_CALLS_WAITING : 0))
      throw new LimitExceeded('GUEST_CALLS', 'too many streams are open under this invitation or login')
    this.#streams += 1
    return () => {
      this.#streams -= 1
    }
  }

  /** @throws LimitExceeded */
  beginWatch(): void {
    const { maxWatches, ofWatches } = this.#limits
    if (this.#watches >= maxWatches) throw tooMany(`${maxWatches} watches are open`, ofWatches)
    this.#watches += 1
  }

  endWatch(): void {
    this.#watches -= 1
  }

  async #waitForPlace(call: Task): Promise<void> {
    this.#waiting ??= new WaitQueue(PAGE_CALLS_WAITING, () => this.#tooManyCalls())
    const scope = new CancelScope(call)
    const timer = setTimeout(() => scope.cancel(), PAGE_CALL_WAIT_MS)
    try {
      await this.#waiting.wait(scope)
    } catch (error) {
      throw scope.ownReason === undefined ? error : this.#tooManyCalls()
    } finally {
      clearTimeout(timer)
      scope.close()
    }
    this.#count(call, () => this.#passPlaceOn())
  }

  /** The longest waiter takes it over, so that no later call overtakes. */
  #passPlaceOn(): void {
    if (this.#waiting === undefined || this.#waiting.length === 0) this.#running -= 1
    else this.#waiting.wake()
  }

  #count(call: Task, onEnd: () => void): void {
    this.calls.set(call, call)
    call.ackMs = GUEST_CANCEL_MS
    call.countedIn = {
      delete: () => {
        this.calls.delete(call)
        onEnd()
      },
    }
  }

  #tooManyCalls(): LimitExceeded {
    return tooMany(`${this.#limits.maxCalls} calls run`, this.#limits.ofCalls)
  }
}

function tooMany(what: string, [limit, advice]: Refusal): LimitExceeded {
  return new LimitExceeded(limit, `${what} ${advice}`)
}
