import { areaLog } from '../../node/actor/log.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { Cancelled, describeError } from '../../node/errors/errors.ts'
import { withoutHiddenValues } from '../../node/errors/hidden-values.ts'
import { type CancelScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import type { BulkStore } from '../store/format.ts'
import { storeTask } from '../store/retry-log.ts'
import { type Store, StoreFailed } from '../store/store.ts'
import { writeMark } from './marks.ts'

/** A replica tests its store when a request has failed or has run this long, and at most this often. */
const SUSPECT_MS = 1_000
/** A replica whose store does not take a test write in this time leaves its keys to the others. @limit Internal */
const STORE_PROBE_MS = 3_000
/** A request's failure stays a warning for this long, or until the same method of the store succeeds. */
const WARNING_MS = 60_000

const PURPOSES = {
  load: 'load entities',
  commit: 'commit',
  changeStamp: 'look for changes',
  time: "read the store's clock",
  due: 'look for due timers',
  failing: 'list failing timers',
  postpone: "record a timer's failure",
  swapTimers: "record a timer's attempt",
  timersOf: "list a key's timers",
  list: 'list entities',
  purge: 'purge old receipts',
  queryByFields: 'run a query',
  countByFields: 'count entities',
  staleKinds: 'look for stale fields',
  setFields: 'repair fields',
  eraseTimers: 'erase timers',
  eraseResults: 'erase results',
} as const

/** A built-in store can also list the timers of one key, which the dashboard asks for. */
type ListingStore = Store & Partial<Pick<BulkStore, 'timersOf'>>

type Method = keyof typeof PURPOSES

interface Failure {
  readonly text: string
  readonly at: number
  isLogged: boolean
}

/**
 * Watches all requests of a replica to its store. A failed or slow one leads to a test write. If that fails too, the
 * replica has a problem. Otherwise the failure is a warning. So whoever makes a request need not report its failure.
 */
export class StoreHealth {
  /** The store, with its requests watched. */
  readonly store: ListingStore
  /** Why the store cannot be used now. */
  problem: string | undefined
  readonly #unwatched: Store
  readonly #owner: string
  readonly #running = new Set<{ readonly since: number }>()
  readonly #failures = new Map<Method, Failure>()
  #hasFailed = false

  /** @param owner this replica's peer id */
  constructor(store: ListingStore, owner: string) {
    this.#unwatched = store
    this.#owner = owner
    const methods = (Object.keys(PURPOSES) as Method[]).filter((method) => store[method] !== undefined)
    const watched = methods.map((method) => [
      method,
      (...args: unknown[]) => this.#watch(method, () => Reflect.apply(store[method]!, store, args) as Promise<unknown>),
    ])
    this.store = {
      ...(Object.fromEntries(watched) as ListingStore),
      id: store.id,
      location: store.location,
      hasSingleWriter: store.hasSingleWriter,
      supportsNot: store.supportsNot,
      supportsAnyLimit: store.supportsAnyLimit,
      [Symbol.asyncDispose]: async () => await store[Symbol.asyncDispose](),
    }
    // Indexing is not watched, because it may take hours. Its caller reports a failure.
    if (store.indexFields !== undefined) this.store.indexFields = store.indexFields.bind(store)
  }

  warnings(): string[] {
    if (this.problem !== undefined) return []
    const recent = [...this.#failures.values()].filter(({ at }) => performance.now() - at < WARNING_MS)
    return recent.map(({ text }) => text)
  }

  /** Runs until the scope is cancelled. @param onChange called when a problem begins or ends */
  start(scope: CancelScope, onChange: () => void): void {
    const task = storeTask(scope, 'testing the store', SUSPECT_MS, async () => {
      if (this.#isSuspect()) await this.#test(scope, onChange)
      return SUSPECT_MS
    })
    task.runAfter(SUSPECT_MS)
  }

  async #test(scope: CancelScope, onChange: () => void): Promise<void> {
    this.#hasFailed = false
    const probing = this.#probe()
    const outcome = await waitAtMost(STORE_PROBE_MS, probing, { scopes: [scope] })
    const hadProblem = this.problem !== undefined
    if (outcome === true) this.#recordSuccess()
    else this.#recordProblem(outcome ?? this.#describeSilence())
    if (hadProblem !== (this.problem !== undefined)) onChange()
    // One test at a time, so that they do not pile up in a store that hangs.
    await untilCancelled(scope, probing)
  }

  async #watch<T>(method: Method, request: () => Promise<T>): Promise<T> {
    const running = { since: performance.now() }
    this.#running.add(running)
    try {
      const answer = await request()
      this.#failures.delete(method)
      return answer
    } catch (error) {
      // A query that waits for its turn ends with its caller.
      if (error instanceof Cancelled) throw error
      const text = `this replica could not ${PURPOSES[method]}, because ${this.#describe(error)}`
      const isLogged = this.#failures.get(method)?.isLogged ?? false
      this.#failures.set(method, { text, at: performance.now(), isLogged })
      this.#hasFailed = true
      throw error
    } finally {
      this.#running.delete(running)
    }
  }

  #isSuspect(): boolean {
    const [oldest] = this.#running
    const isSlow = oldest !== undefined && performance.now() - oldest.since > SUSPECT_MS
    return this.problem !== undefined || this.#hasFailed || isSlow
  }

  /** Returns true, or why the test write has failed. */
  async #probe(): Promise<true | string> {
    try {
      await writeMark(this.#unwatched, this.#owner)
      return true
    } catch (error) {
      return this.#describe(error)
    }
  }

  #recordSuccess(): void {
    if (this.problem !== undefined) {
      areaLog('store').warn(`the store ${this.store.location} works again`)
      this.problem = undefined
      this.#failures.clear()
    }
    for (const failure of this.#failures.values()) {
      if (!failure.isLogged) areaLog('store').warn(failure.text)
      failure.isLogged = true
    }
  }

  #recordProblem(problem: string): void {
    if (this.problem === undefined)
      areaLog('store').warn(`this replica leaves its calls and timers to others, if it can, because ${problem}`)
    this.problem = problem
  }

  #describeSilence(): string {
    return `the store ${this.store.location} has not answered for ${STORE_PROBE_MS / 1_000} s: check the network, the store's locks and any synchronous standby`
  }

  #describe(error: unknown): string {
    if (error instanceof StoreFailed) return withoutHiddenValues(error.message)
    return `the store ${this.store.location} failed (${describeError(error)})`
  }
}
