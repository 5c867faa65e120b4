// A schedule is a row that says up to when it has run. For each time, a replica moves the row on and stores a send, in one
// write. The row's revision lets only one replica do so. Each follows its own code, so a deploy needs no clean-up.
import { areaLog } from '../../node/actor/log.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import type { Schedule } from '../entity/kind.ts'
import { ENTITY_POLL_MS } from '../entity/protocol.ts'
import { newId } from '../entity/turn.ts'
import { newRevision } from '../replica/batches.ts'
import { storeTask } from '../replica/retry-log.ts'
import { fromBytes, OWN_PREFIX, pack, pathOf, toBytes, unpack } from '../store/format.ts'
import type { Store, StoredTimer } from '../store/store.ts'
import { scheduledName } from '../store/timer-status.ts'
import { Alarm } from './alarm.ts'
import { cronTimes, type NextTime } from './cron-times.ts'
import type { Timers } from './timers.ts'

/** Other replicas leave a time to the owner of the schedule's key for this long. */
const OWNER_FIRST_MS = 250
/** A schedule that has run further ahead than this has met a wrong clock. */
const WRONG_CLOCK_MS = 3_600_000

/** The state of a schedule's row. */
interface Progress {
  /** The cron pattern and the time zone of the replica that wrote it. */
  readonly rule: string
  /** No time up to this one may run again. */
  readonly last: number
  /** The next time by that rule. */
  readonly next: number
}

interface SchedulerContext {
  readonly scope: CancelScope
  readonly store: Store
  readonly timers: Timers
}

/** Makes the sends of one schedule. */
export class Scheduler {
  readonly kind: string
  readonly schedule: Schedule
  /** In milliseconds since 1970. */
  next: number
  readonly #nextTime: NextTime
  readonly #rule: string
  readonly #path: string
  readonly #target: string
  /** This replica's rule applies to times after this one. */
  #since = 0
  #hasRegistered = false

  /** @throws InvalidArgument if the cron pattern is invalid */
  constructor(kind: string, schedule: Schedule) {
    this.kind = kind
    this.schedule = schedule
    this.#nextTime = cronTimes(kind, schedule)
    this.#rule = `${schedule.cron} ${schedule.timeZone}`
    this.#path = `${OWN_PREFIX}schedule/${kind}/${schedule.name}`
    this.#target = pathOf(kind, schedule.key)
    this.next = this.#nextTime(wallTime())
  }

  /** Runs until the scope is cancelled. */
  start(context: SchedulerContext): void {
    const what = `running the schedule ${this.schedule.name} of '${this.kind}'`
    const alarm: Alarm = new Alarm(context.scope, () => task.wake())
    const task = storeTask(context.scope, what, ENTITY_POLL_MS, async () => await this.#check(context, alarm))
    this.#since = Math.floor(wallTime())
    task.wake()
  }

  /** Catches up, and sets the alarm for the next time. If it cannot yet, it returns the milliseconds to wait. */
  async #check(context: SchedulerContext, alarm: Alarm): Promise<number | undefined> {
    const { owners } = context.timers
    if (!owners.isActive(this.kind)) return ENTITY_POLL_MS
    // If another replica was first, the second try reads what it wrote.
    const isDone = (await this.#catchUp(context)) || (await this.#catchUp(context))
    if (!isDone) return OWNER_FIRST_MS
    alarm.set(this.next + (owners.isOwn({ path: this.#target }) ? 0 : OWNER_FIRST_MS))
    return undefined
  }

  /** Stores a send if a time has come, and this replica's rule if it is new. Returns false if the store refuses that. */
  async #catchUp(context: SchedulerContext): Promise<boolean> {
    const [row] = await context.store.load([{ path: this.#path }])
    const stored = row!.state && (unpack(fromBytes(row!.state)) as Progress)
    const now = Math.floor(wallTime())
    const own = stored?.rule === this.#rule ? stored : this.#underOwnRule(stored, now)
    const isDue = own.next <= now
    // One send stands for all times up to now.
    const progress = isDue ? { ...own, last: now, next: this.#nextTime(now) } : own
    const needsWrite = isDue || (own !== stored && !this.#hasRegistered)
    const sends = isDue ? [this.#sendFor(own.next, now)] : []
    if (needsWrite && !(await this.#write(context, row!.rev, progress, sends))) return false
    if (progress.last > now + WRONG_CLOCK_MS) this.#warnOfClock(progress)
    this.#hasRegistered = true
    this.next = progress.next
    return true
  }

  /** A new rule does not reach into the past, except for a time that the old one has missed. */
  #underOwnRule(stored: Progress | undefined, now: number): Progress {
    const last = stored === undefined || stored.last > now + WRONG_CLOCK_MS ? 0 : stored.last
    const since = Math.min(this.#since, (stored?.next ?? Infinity) - 1)
    return { rule: this.#rule, last, next: this.#nextTime(Math.max(last, since)) }
  }

  #sendFor(time: number, due: number): StoredTimer {
    const id = newId()
    const body = toBytes(pack([this.schedule.name, []], 'args'))
    return { path: this.#target, name: scheduledName(id, time), id, due, attempts: 0, error: '', body }
  }

  async #write(
    { store, timers }: SchedulerContext,
    base: number,
    progress: Progress,
    sends: readonly StoredTimer[],
  ): Promise<boolean> {
    const row = { path: this.#path, base, rev: newRevision(), version: 0, state: toBytes(pack(progress, 'state')) }
    const applied = await store.commit([
      { ...row, receipts: [], clearsTimers: false, deleteTimers: [], setTimers: sends },
    ])
    if (applied.length === 0) return false
    for (const send of sends) timers.offer(send)
    return true
  }

  #warnOfClock({ last }: Progress): void {
    areaLog('store').warn(
      `the schedule ${this.schedule.name} of '${this.kind}' has already run for ${new Date(last).toISOString()}, and waits until after that: ` +
        'correct the clocks of all hosts, and change its cron pattern to begin again from now',
    )
  }
}
