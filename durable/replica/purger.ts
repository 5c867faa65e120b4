// Purges old receipts, also after a clock was wrong.
//
// A store's `purged` only rises, because safety rests on it. A clock that was far ahead can leave it weeks in the
// future. Until the real time has caught up, receipts then expire relative to `purged`, which is moved on in small steps.
// A step is taken only after `purged` has stood still for twice as long, so no receipt is purged early, however many
// replicas take steps.
import { pause } from '../../node/async/wait-at-most.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { startRealTimer, wallTime } from '../../node/scopes/clock.ts'
import type { Refusal } from '../kind/protocol.ts'
import { PURGE_SLICE, PURGE_STEP_MS } from '../store/format.ts'
import { storeTask } from '../store/retry-log.ts'
import type { Store } from '../store/store.ts'
import { readPurged, tryMark } from './marks.ts'

/** Receipts are purged this long after they expire, which allows for wrong clocks. */
const PURGE_AFTER_MS = 60_000
const PURGE_EVERY_MS = 2 * PURGE_STEP_MS
/** While the store is ahead of the clock, a new call's receipt must outlast `purged` by this much. */
const AHEAD_MARGIN_MS = 60_000

export class Purger {
  readonly #store: Store
  readonly #owner: string
  /** The latest expiry of any receipt that the store has purged, as last read. */
  #purged = 0
  #purgedAtLastStep: number | undefined

  /** @param owner this replica's peer id */
  constructor(store: Store, owner: string) {
    this.#store = store
    this.#owner = owner
  }

  /** The time from which new receipts count, in milliseconds since 1970. */
  now(): number {
    return Math.max(Math.floor(wallTime()), this.#purged)
  }

  /** Tells the caller of a first attempt to choose a later expiry, if the store would soon purge its receipt. */
  refuseEarly(expires: number): Refusal | undefined {
    if (expires > this.#purged + AHEAD_MARGIN_MS || !this.#isAhead()) return undefined
    const message = `the store ${this.#store.location} is ahead of the clock`
    return { code: 'EXPIRED', purged: this.#purged + 2 * AHEAD_MARGIN_MS, message }
  }

  /** @throws StoreFailed */
  async read(): Promise<void> {
    this.#purged = await readPurged(this.#store)
  }

  /** Runs until the scope is cancelled. */
  start(scope: CancelScope): void {
    this.#purgedAtLastStep = this.#purged
    const task = storeTask(scope, 'purging old receipts', PURGE_EVERY_MS, async () => {
      await this.#purgeOnce(scope)
      return PURGE_EVERY_MS
    })
    task.runAfter(PURGE_EVERY_MS)
  }

  async #purgeOnce(scope: CancelScope): Promise<void> {
    await this.read()
    if (!this.#isAhead()) await this.#purgeUpTo(Math.floor(wallTime()) - PURGE_AFTER_MS, scope)
    else if (this.#purged === this.#purgedAtLastStep) await this.#stepAhead(scope)
    // The clock may be set back at any moment. New receipts must then count from this purge.
    await this.read()
    this.#purgedAtLastStep = this.#purged
  }

  async #stepAhead(scope: CancelScope): Promise<void> {
    const next = this.#purged + PURGE_STEP_MS
    // `purged` rises only to a receipt that exists.
    await tryMark(this.#store, this.#owner, next)
    await this.#purgeUpTo(next, scope)
  }

  async #purgeUpTo(time: number, scope: CancelScope): Promise<void> {
    while ((await this.#store.purge(time)) === PURGE_SLICE) await pause(1, { timer: startRealTimer, scopes: [scope] })
  }

  #isAhead(): boolean {
    return this.#purged > wallTime()
  }
}
