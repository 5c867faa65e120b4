import type { BackgroundTask } from '../../node/async/background-task.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { isClockFaked, onClockChange, wallTime } from '../../node/scopes/clock.ts'
import { ENTITY_POLL_MS } from '../kind/protocol.ts'
import { duePages } from '../store/paging.ts'
import { storeTask } from '../store/retry-log.ts'
import type { Store, TimerEntry } from '../store/store.ts'
import { DUE_BOUNDS } from '../store/timer-status.ts'
import type { DueQueues } from './due-queues.ts'
import type { Owners } from './owners.ts'

const LOOK_AHEAD_MS = 1.5 * ENTITY_POLL_MS
/** A timer is committed a little after its due time is chosen, so a poll begins this much before the last one. */
const LOOK_BACK_MS = ENTITY_POLL_MS
/** A poll leaves a larger burst to a sweep, so that later timers are still found in time. @limit Internal */
const MAX_POLL_PAGES = 10
/** The shortest and longest time between two scans of all overdue timers. @limit Internal, with MAX_TIMER_SWEEP_MS */
const TIMER_SWEEP_MS = 2_000
const MAX_TIMER_SWEEP_MS = 600_000
/** With this pause for each timer read, sweeps cost the same whatever the backlog. */
const SWEEP_MS_PER_TIMER = 10
const BEGINNING = -1

export interface ScannerOptions {
  readonly scope: CancelScope
  readonly store: Store
  readonly owners: Owners
  readonly queues: DueQueues
  /** Resolves when this replica's own timers in the list are queued. */
  readonly found: (timers: readonly TimerEntry[]) => Promise<void>
}

/** The latest due time that a poll reads. Under a fake clock it reads all timers, because a test may skip any time. */
export function horizon(): number {
  return isClockFaked() ? DUE_BOUNDS.lastFiring : Math.ceil(wallTime()) + LOOK_AHEAD_MS
}

/**
 * Finds timers in the store. A poll reads the timers that are due about now. A sweep reads all overdue timers. A refill
 * reads the timers for which a queue had no room.
 */
export class Scanner {
  readonly polls: BackgroundTask
  readonly refills: BackgroundTask
  readonly #sweeps: BackgroundTask
  readonly #options: ScannerOptions
  #pollFrom = Infinity
  /** The polled kinds with their replicas, at the last poll. */
  #layout = ''
  #hasMissed = false

  constructor(options: ScannerOptions) {
    const { scope } = options
    this.#options = options
    this.polls = storeTask(scope, 'polling for timers', ENTITY_POLL_MS, async () => await this.#poll())
    this.refills = storeTask(scope, 'reading a backlog of timers', ENTITY_POLL_MS, async () => await this.#refill())
    this.#sweeps = storeTask(scope, 'looking for overdue timers', ENTITY_POLL_MS, async () => await this.#sweep())
  }

  start(): void {
    const { scope } = this.#options
    this.polls.wake()
    this.#sweeps.wake()
    scope.onCancel(onClockChange(() => this.polls.wake()))
  }

  /** Looks for timers that this replica has missed, also of kinds that another replica polls. */
  findMissed(): void {
    this.#hasMissed = true
    this.#sweeps.wake()
  }

  async #poll(): Promise<number> {
    const { owners } = this.#options
    const kinds = owners.polledKinds()
    this.#followLayout(owners.describeLayout(kinds))
    const recently = Math.floor(wallTime()) - LOOK_BACK_MS
    const until = horizon()
    // This holds at the start, and after the clock was set back.
    if (this.#pollFrom > until) this.#pollFrom = recently
    const isComplete = await this.#pollRange(kinds, this.#pollFrom, until)
    if (!isComplete) this.findMissed()
    this.#pollFrom = isComplete ? Math.max(this.#pollFrom, recently) : until
    owners.announcePoll(kinds)
    return ENTITY_POLL_MS
  }

  /** Returns false if it has left a part unread. */
  async #pollRange(kinds: readonly string[], from: number, until: number): Promise<boolean> {
    let pages = 0
    for await (const page of this.#pages(kinds, from, until)) {
      await this.#options.found(page)
      pages += 1
      if (pages === MAX_POLL_PAGES && !isClockFaked()) return false
    }
    return true
  }

  /** Starts a sweep when the replicas have changed, because overdue timers may have new owners. */
  #followLayout(layout: string): void {
    if (layout !== this.#layout) this.#sweeps.wake()
    this.#layout = layout
  }

  async #sweep(): Promise<number> {
    const { owners, found } = this.#options
    const hadMissed = this.#hasMissed
    const polled = owners.polledKinds()
    const kinds = hadMissed ? owners.activeKinds() : polled
    const isWanted = (timer: TimerEntry): boolean =>
      polled.some((kind) => timer.path.startsWith(`${kind}/`)) || owners.isOwn(timer)
    let count = 0
    this.#hasMissed = false
    try {
      for await (const page of this.#pages(kinds, BEGINNING, hadMissed ? horizon() : Math.floor(wallTime()))) {
        await found(page.filter(isWanted))
        count += page.length
      }
    } catch (error) {
      this.#hasMissed ||= hadMissed
      throw error
    }
    return Math.min(MAX_TIMER_SWEEP_MS, Math.max(TIMER_SWEEP_MS, count * SWEEP_MS_PER_TIMER))
  }

  /** Reads backlogs from where they begin, until their queues are full again. */
  async #refill(): Promise<void> {
    const { owners, queues, found } = this.#options
    let unread = queues.takeBacklogs()
    const kinds = owners.activeKinds().filter((kind) => unread.some((backlog) => backlog.kind === kind))
    const paths = new Set(unread.map(({ queueId }) => queueId))
    let from = unread.reduce((earliest, backlog) => Math.min(earliest, backlog.from), Infinity)
    try {
      for await (const page of this.#pages(kinds, from, Math.floor(wallTime()))) {
        await found(page.filter((timer) => paths.has(timer.path) || owners.isOwn(timer)))
        from = page.at(-1)!.due
        if (unread.every(({ queueId }) => queues.hasBacklog(queueId))) return
      }
      unread = []
    } finally {
      for (const backlog of unread) queues.restoreBacklog({ ...backlog, from: Math.max(from, backlog.from) })
    }
  }

  #pages(kinds: readonly string[], from: number, until: number): AsyncGenerator<TimerEntry[], void> {
    // Every id comes after the empty one.
    return duePages(this.#options.store, kinds, until, { due: from, id: '' })
  }
}
