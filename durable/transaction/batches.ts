// Gathers the loads and commits of many keys, so that each costs a share of one request to the store.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Condition } from '../../node/async/condition.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { Semaphore } from '../../node/async/semaphore.ts'
import { describeError, LimitExceeded } from '../../node/errors/errors.ts'
import { withoutHiddenValues } from '../../node/errors/hidden-values.ts'
import type { Refusal } from '../kind/protocol.ts'
import { toBytes } from '../store/format.ts'
import { newRevision } from '../store/holds.ts'
import type { Store, StoredReceipt, StoredTimer, StoreRequest, StoreResult, StoreWrite } from '../store/store.ts'
import { StoreFailed } from '../store/store.ts'
import type { Row } from './cache.ts'
import type { Changes } from './transaction.ts'
import type { Invocation } from './invocation.ts'

/** Keys in one load or commit. @limit Internal */
const MAX_BATCH_KEYS = 256
/** A commit takes no further key once it has passed this size. @limit Internal */
const MAX_BATCH_BYTES = 16 * 1024 * 1024
/** A commit runs beside another only if it has this many keys. */
const PARALLEL_COMMIT_KEYS = 8
/** Calls that wait for one key in one replica. @limit Entities */
const MAX_KEY_QUEUE = 100_000

export const STALE: Refusal = { code: 'STALE', message: 'the entity was changed elsewhere' }

/** The in-memory state of an entity while calls, timers or commits use it. */
export class Activation {
  readonly path: string
  readonly lock = new Semaphore(1, MAX_KEY_QUEUE, tooManyCalls)
  /** Dropped when the store refuses a write. */
  row: Row | undefined
  /** The changes that wait for the next commit. */
  pending: PendingWrite | undefined
  /** Settles when all changes so far are durable or refused. */
  settled: Promise<Refusal | undefined> | undefined
  invocation: Invocation | undefined
  /** The calls and commits that use this activation. At 0, its row moves to the idle cache. */
  refCount = 0

  constructor(path: string, row: Row | undefined) {
    this.path = path
    this.row = row
  }
}

function tooManyCalls(): Error {
  return new LimitExceeded('MAX_KEY_QUEUE', `${MAX_KEY_QUEUE} calls wait for one entity: await some, or use more keys`)
}

/** The changes of consecutive calls to one key, which commit together. */
class PendingWrite {
  readonly outcome = Promise.withResolvers<Refusal | undefined>()
  readonly receipts: StoredReceipt[] = []
  readonly sends: StoredTimer[] = []
  /** By name. An undefined value deletes the timer. */
  readonly timers = new Map<string, StoredTimer | undefined>()
  /** The first of the sends that share this commit. The row's revision fences the others. */
  fired: StoreWrite['fired']
  fields: StoreWrite['fields']
  clearsTimers = false
  isChanged = false
  revision: number | undefined
  run: unknown
  readonly afterCommit: (() => void)[] = []
  /** An index of `receipts`. It is built on demand, because only a page's calls need it. */
  #receiptIds: Set<string> | undefined

  hasReceipt(id: string): boolean {
    this.#receiptIds ??= new Set()
    for (const receipt of this.receipts.slice(this.#receiptIds.size)) this.#receiptIds.add(receipt.id)
    return this.#receiptIds.has(id)
  }

  add({ fields, clearsTimers, timers, sends, fired, revision, afterCommit, run }: Changes): void {
    this.run = run
    if (afterCommit !== undefined) this.afterCommit.push(...afterCommit)
    this.isChanged = true
    this.fields = fields
    this.revision = revision
    this.fired ??= fired
    if (clearsTimers) {
      this.clearsTimers = true
      for (const [name, timer] of this.timers) if (timer !== undefined) this.timers.set(name, undefined)
    }
    for (const [name, timer] of timers) this.timers.set(name, timer)
    for (const send of sends) this.sends.push(send)
  }

  toWrite(path: string, { rev: base, version, state }: Row): StoreWrite {
    const { isChanged, fields, receipts, clearsTimers, fired, sends: setTimers } = this
    const deleteTimers: string[] = []
    for (const [name, timer] of this.timers)
      if (timer === undefined) deleteTimers.push(name)
      else setTimers.push(timer)
    const rev = !isChanged ? base : state === undefined ? 0 : (this.revision ?? newRevision())
    const bytes = isChanged && state !== undefined ? toBytes(state) : undefined
    return { path, base, rev, version, state: bytes, fields, receipts, clearsTimers, deleteTimers, setTimers, fired }
  }
}

/** A batch belongs to none of its callers. Its scope is never cancelled, because a stopping actor still commits. */
function batchScope(): CancelScope {
  return CancelScope.beside(currentScope())
}

export interface CommitListener {
  /** @param sentAt when the request began, by `performance.now()` @param run as in {@link Changes} */
  readonly committed: (write: StoreWrite, sentAt: number, run: unknown) => void
  /** Unless the refusal is `STALE`, the write may have been applied. */
  readonly refused: (write: StoreWrite, refusal: Refusal) => void
  /** Drops a commit's reference to an activation. */
  release(activation: Activation): void
}

interface BatchEntry {
  readonly activation: Activation
  readonly pending: PendingWrite
  readonly write: StoreWrite
}

/**
 * Group commit: one request to the store writes all keys that wait. Under load, two requests run at a time, so that
 * Node and the store work in parallel.
 */
export class Commits {
  readonly #store: Store
  readonly #listener: CommitListener
  /** A dirty key waits for a request, and a writing key is part of a running request. No key is in both sets. */
  readonly #dirty = new Set<Activation>()
  readonly #writing = new Set<Activation>()
  readonly #idle = new Condition()
  readonly #scope = batchScope()
  /** The number of loops that send requests: 0, 1 or 2. */
  #flushLoops = 0

  constructor(store: Store, listener: CommitListener) {
    this.#store = store
    this.#listener = listener
  }

  /** Queues a call's outcome. Without changes and receipts, the store only confirms that the call saw the newest row. */
  add(
    activation: Activation,
    changes: Changes | undefined,
    receipts: readonly StoredReceipt[],
    records?: readonly StoredTimer[],
  ): Promise<Refusal | undefined> {
    // Until the store has answered, the row must not reach the cache.
    if (activation.pending === undefined) activation.refCount += 1
    activation.pending ??= new PendingWrite()
    const { pending } = activation
    if (changes !== undefined) {
      activation.row!.state = changes.state
      activation.row!.version = changes.version
      pending.add(changes)
    }
    pending.receipts.push(...receipts)
    if (records !== undefined) pending.sends.push(...records)
    if (!this.#writing.has(activation)) this.#dirty.add(activation)
    if (this.#needsFlushLoop()) void this.#scope.runInStartContext(() => this.#run())
    activation.settled = pending.outcome.promise
    return activation.settled
  }

  async idle(): Promise<void> {
    await this.#idle.until(() => this.#flushLoops === 0)
  }

  /**
   * Whether another loop should begin. A second request is worth its cost only for several keys, and if the store runs
   * both at once.
   */
  #needsFlushLoop(): boolean {
    if (this.#flushLoops === 0) return true
    return this.#flushLoops === 1 && this.#dirty.size >= PARALLEL_COMMIT_KEYS && this.#store.hasSingleWriter !== true
  }

  async #run(): Promise<void> {
    this.#flushLoops += 1
    // Each wait lets in the calls that have arrived meanwhile.
    for (await nextTurn(); this.#dirty.size > 0; await nextTurn()) {
      if (this.#writing.size > 0 && this.#dirty.size < PARALLEL_COMMIT_KEYS) break
      await this.#commit(this.#take())
    }
    this.#flushLoops -= 1
    this.#idle.notify()
  }

  async #commit(batch: readonly BatchEntry[]): Promise<void> {
    const sentAt = performance.now()
    let accepted = new Set<string>()
    let refusal = STALE
    try {
      accepted = new Set(await this.#store.commit(batch.map(({ write }) => write)))
    } catch (error) {
      refusal = storeRefusal(error)
    }
    for (const entry of batch) {
      this.#writing.delete(entry.activation)
      if (accepted.has(entry.write.path)) this.#accept(entry, sentAt)
      else this.#refuse(entry, refusal)
    }
  }

  #accept({ activation, pending, write }: BatchEntry, sentAt: number): void {
    activation.row!.rev = write.rev
    if (activation.pending !== undefined) this.#dirty.add(activation)
    for (const callback of pending.afterCommit) callback()
    this.#listener.committed(write, sentAt, pending.run)
    this.#settle(activation, pending, undefined)
  }

  #refuse({ activation, pending, write }: BatchEntry, refusal: Refusal): void {
    // Later calls have built on the lost state.
    const later = activation.pending
    activation.row = undefined
    activation.pending = undefined
    this.#listener.refused(write, refusal)
    this.#settle(activation, pending, refusal)
    if (later !== undefined) this.#settle(activation, later, STALE)
  }

  #take(): BatchEntry[] {
    const batch = []
    // Half of the keys stay for the other loop. If all callers waited for one request, this process would be idle.
    const leavesHalf =
      this.#flushLoops === 2 && this.#writing.size === 0 && this.#dirty.size >= 2 * PARALLEL_COMMIT_KEYS
    const maxKeys = Math.min(MAX_BATCH_KEYS, leavesHalf ? Math.ceil(this.#dirty.size / 2) : Infinity)
    let bytes = 0
    for (const activation of this.#dirty) {
      this.#writing.add(activation)
      const pending = activation.pending!
      const write = pending.toWrite(activation.path, activation.row!)
      activation.pending = undefined
      this.#dirty.delete(activation)
      bytes += write.state?.byteLength ?? 0
      for (const { result } of write.receipts) bytes += result.byteLength
      for (const { body } of write.setTimers) bytes += body.byteLength
      batch.push({ activation, pending, write })
      if (batch.length === maxKeys || bytes > MAX_BATCH_BYTES) break
    }
    return batch
  }

  #settle(activation: Activation, { outcome }: PendingWrite, refusal: Refusal | undefined): void {
    if (activation.settled === outcome.promise) activation.settled = undefined
    outcome.resolve(refusal)
    this.#listener.release(activation)
  }
}

/** Batches look-ups. One request runs at a time, and the next takes the questions that have arrived meanwhile. */
export class Batcher<Question, Answer> {
  readonly #request: (questions: Question[]) => Promise<Answer[]>
  readonly #waiting: [Question, PromiseWithResolvers<Answer>][] = []
  readonly #scope = batchScope()
  #isRunning = false

  /** @param request answers at least the first question */
  constructor(request: (questions: Question[]) => Promise<Answer[]>) {
    this.#request = request
  }

  ask(question: Question): Promise<Answer> {
    const answer = Promise.withResolvers<Answer>()
    this.#waiting.push([question, answer])
    if (!this.#isRunning) void this.#scope.runInStartContext(() => this.#run())
    return answer.promise
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    for (await nextTurn(); this.#waiting.length > 0;) {
      const batch = this.#waiting.splice(0, MAX_BATCH_KEYS)
      try {
        const answers = await this.#request(batch.map(([question]) => question))
        // The unanswered questions keep their order.
        this.#waiting.unshift(...batch.splice(answers.length))
        for (const [index, [, answer]] of batch.entries()) answer.resolve(answers[index]!)
      } catch (error) {
        // The waiting questions fail too, because their request would only meet the same failure.
        for (const [, answer] of [...batch, ...this.#waiting.splice(0)]) answer.reject(error)
      }
    }
    this.#isRunning = false
  }
}

/** Loads all keys that have waited with one request. */
export class Loads {
  readonly #batcher: Batcher<StoreRequest, StoreResult>

  constructor(store: Store) {
    this.#batcher = new Batcher(async (requests) => {
      const results = await store.load(requests)
      if (results.length === 0) throw new StoreFailed(`the store ${store.location} loads nothing: correct its load()`)
      return results
    })
  }

  load(request: StoreRequest): Promise<StoreResult> {
    return this.#batcher.ask(request)
  }

  async loadTimer({ path, name }: Pick<StoredTimer, 'path' | 'name'>): Promise<StoredTimer | undefined> {
    return (await this.load({ path, timer: name, skipsState: true })).timer
  }
}

/** Turns a store's error into a refusal. A custom store may throw any error, which counts as transient. */
export function storeRefusal(error: unknown): Refusal {
  if (!(error instanceof StoreFailed))
    return { code: 'UNAVAILABLE', message: `the store failed: ${describeError(error)}` }
  return { code: error.isTransient ? 'UNAVAILABLE' : 'STORE_FAILED', message: withoutHiddenValues(error.message) }
}
