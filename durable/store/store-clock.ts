import { areaLog } from '../../node/actor/log.ts'
import type { BackgroundTask } from '../../node/async/background-task.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { isClockFaked, wallTime } from '../../node/scopes/clock.ts'
import { storeTask } from './retry-log.ts'
import { type Store, StoreFailed } from './store.ts'

/** A replica whose clock differs from its store's by more than this runs no timers. @limit Entities */
export const MAX_CLOCK_OFFSET_MS = 30_000
/** How often a replica compares the two clocks. It also does so when its own has jumped. @limit Internal */
const COMPARE_CLOCKS_MS = 60_000
/** The interval while the clocks differ, so that a correction of either is noticed soon. */
const COMPARE_AGAIN_MS = 2_000
const CHECK_MS = 1_000
/** The wall clock has jumped if it has gained or lost this much on the monotonic one, as also after a suspend. */
const JUMP_MS = 2_000

interface Comparison {
  /** The store's time minus this machine's, if that is too far off. Otherwise 0. */
  readonly offsetMs: number
  readonly wallTime: number
  /** The same moment by `performance.now()`. */
  readonly at: number
}

/** Checks this replica's clock against that of its store. A store without a clock of its own always agrees. */
export class StoreClock {
  readonly #store: Store
  #last: Comparison | undefined
  #task: BackgroundTask | undefined

  constructor(store: Store) {
    this.#store = store
  }

  /** Whether the clocks must be compared before {@link now} can be trusted. */
  get isInDoubt(): boolean {
    if (!this.#applies()) return false
    const last = this.#last
    return last === undefined || Math.abs(Date.now() - last.wallTime - (performance.now() - last.at)) > JUMP_MS
  }

  get isRight(): boolean {
    return this.#offsetMs() === 0 && !this.isInDoubt
  }

  /** Set while the clocks differ. */
  get problem(): string | undefined {
    const offsetMs = this.#offsetMs()
    if (offsetMs === 0) return undefined
    const difference = `${Math.round(Math.abs(offsetMs) / 1_000)} s ${offsetMs < 0 ? 'ahead of' : 'behind'}`
    return (
      `this replica's clock is ${difference} that of the store, so it runs no timers: ` +
      "correct this machine's clock, or the database's if all replicas say so"
    )
  }

  /** Whole milliseconds since 1970: by this machine's clock, or by the store's while they differ. */
  now(): number {
    return Math.floor(wallTime() + this.#offsetMs())
  }

  /** Runs until the scope is cancelled. @param onChange called when {@link isRight} or {@link problem} may have changed */
  start(scope: CancelScope, onChange: () => void): void {
    if (this.#store.time === undefined) return
    this.#task = storeTask(scope, "reading the store's clock", CHECK_MS, async () => {
      const wasRight = this.isRight
      if (this.#isComparisonDue()) await this.compare()
      if (!wasRight || !this.isRight) onChange()
      return CHECK_MS
    })
    this.#task.wake()
  }

  /** Compares the clocks soon if {@link isInDoubt} is true. */
  wake(): void {
    this.#task?.wake()
  }

  /** Waits until the clocks have been compared, so that {@link now} can be trusted. @throws StoreFailed */
  async settle(): Promise<void> {
    await this.#task?.run()
    if (!this.isInDoubt) return
    throw new StoreFailed(`the clock of the store ${this.#store.location} has not been read yet`, { isTransient: true })
  }

  /** @throws StoreFailed */
  async compare(): Promise<void> {
    if (this.#store.time === undefined) return
    const askedAt = performance.now()
    const storeTime = await this.#store.time()
    const answered = { wallTime: Date.now(), at: performance.now() }
    const errorMs = (answered.at - askedAt) / 2
    const offsetMs = storeTime + errorMs - answered.wallTime
    const hadProblem = this.problem !== undefined
    this.#last = { ...answered, offsetMs: Math.abs(offsetMs) > MAX_CLOCK_OFFSET_MS + errorMs ? offsetMs : 0 }
    if (hadProblem && this.problem === undefined) areaLog('store').warn("the clock agrees with the store's again")
    if (!hadProblem && this.problem !== undefined) areaLog('store').error(this.problem)
  }

  #isComparisonDue(): boolean {
    if (!this.#applies()) return false
    const intervalMs = this.problem === undefined ? COMPARE_CLOCKS_MS : COMPARE_AGAIN_MS
    return this.isInDoubt || performance.now() - this.#last!.at >= intervalMs
  }

  #offsetMs(): number {
    return this.#applies() ? (this.#last?.offsetMs ?? 0) : 0
  }

  /** A test's fake clock differs on purpose. */
  #applies(): boolean {
    return this.#store.time !== undefined && !isClockFaked()
  }
}
