// A schedule is a row that says up to when it has run. For each time, a replica moves the row on and stores a send, in one
// write. The row's revision lets only one replica do so. Each replica follows its own code, so a deploy needs no clean-up.
import { areaLog } from '../../node/actor/log.ts'
import { RecentCauses } from '../../node/async/recent-causes.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import { decode } from '../../rpc/codec/codec.ts'
import { BACKLOG_TIMES, type EntityStats } from '../../telemetry/entity-stats.ts'
import type { Schedule } from '../kind/kind.ts'
import { ENTITY_POLL_MS } from '../kind/protocol.ts'
import { hasEnded, type RunStatus } from '../kind/run-state.ts'
import { fromBytes, OWN_PREFIX, pack, pathOf, STORE_PAGE, toBytes, unpack } from '../store/format.ts'
import { newRevision } from '../store/holds.ts'
import { storeTask } from '../store/retry-log.ts'
import type { Store, StoredTimer, StoreResult } from '../store/store.ts'
import { packCall, unpackCall } from '../store/stored-call.ts'
import { scheduledName, type StartedRun, startedRunsName } from '../store/timer-names.ts'
import { isParked } from '../store/timer-status.ts'
import { newId } from '../transaction/invocation.ts'
import { Alarm } from './alarm.ts'
import { cronTimes, type NextTime } from './cron-times.ts'
import { type Progress, progressUnder, ranByWrongClock, type Rule, timeAfter } from './schedule-progress.ts'
import type { Timers } from './timers.ts'

/** At a scheduled time, other replicas wait this long, so that the owner of the schedule's key usually writes first. */
const OWNER_FIRST_MS = 250

interface SchedulerContext {
  readonly scope: CancelScope
  readonly store: Store
  readonly timers: Timers
}

/** One write of a schedule's row. */
interface Update {
  readonly progress: Progress
  readonly send?: StoredTimer
  readonly isSkipped?: boolean
}

/** Makes the sends of one schedule. */
export class Scheduler {
  readonly kind: string
  readonly #schedule: Schedule
  readonly #nextTime: NextTime
  readonly #path: string
  readonly #target: string
  readonly #warnings = new RecentCauses()
  /** The row's state, as it was last read or written. */
  #progress: Progress | undefined
  /** When this replica could first run the schedule. */
  #since = Infinity
  #skipped = 0

  /** @throws InvalidArgument if the cron pattern is invalid */
  constructor(kind: string, schedule: Schedule) {
    this.kind = kind
    this.#schedule = schedule
    this.#nextTime = cronTimes(kind, schedule)
    this.#path = `${OWN_PREFIX}schedule/${kind}/${schedule.name}`
    this.#target = pathOf(kind, schedule.key)
  }

  /** Runs until the scope is cancelled. */
  start(context: SchedulerContext): void {
    const what = `running the schedule ${this.#schedule.name} of '${this.kind}'`
    const alarm: Alarm = new Alarm(context.scope, () => task.wake())
    const task = storeTask(context.scope, what, ENTITY_POLL_MS, async () => await this.#check(context, alarm))
    if (context.timers.owners.isActive(this.kind)) this.#since = Math.floor(wallTime())
    task.wake()
  }

  stats(): NonNullable<EntityStats['schedules']>[number] {
    const { next = this.#nextTime(wallTime()), overlaps = 0 } = this.#progress ?? {}
    return { ...this.#schedule, next, skipped: this.#skipped, overlaps }
  }

  /** Catches up, and sets the alarm for the next time. If it cannot yet, it returns the milliseconds to wait. */
  async #check(context: SchedulerContext, alarm: Alarm): Promise<number | undefined> {
    // If another replica was first, the second try reads what it wrote.
    const isDone = (await this.#catchUp(context)) || (await this.#catchUp(context))
    const { owners } = context.timers
    if (!isDone) return owners.isActive(this.kind) ? OWNER_FIRST_MS : ENTITY_POLL_MS
    alarm.set(this.#progress!.next + (owners.isOwn({ path: this.#target }) ? 0 : OWNER_FIRST_MS))
    return undefined
  }

  /** Stores a send if a time has come, and this replica's rule if it is new. Returns false if it could not. */
  async #catchUp(context: SchedulerContext): Promise<boolean> {
    const isActive = (): boolean => context.timers.owners.isActive(this.kind)
    if (!isActive()) return false
    const [row] = await context.store.load([{ path: this.#path }])
    // The clock may have jumped meanwhile.
    if (!isActive()) return false
    const stored = row!.state && (unpack(fromBytes(row!.state)) as Progress)
    const now = Math.floor(wallTime())
    const rule = this.#ruleAt(now)
    const own = progressUnder(rule, stored, now)
    const update = own.next <= now ? await this.#updateAt(context.store, rule, own, now) : { progress: own }
    // During a deploy, two rules would otherwise overwrite each other without end.
    const isOtherRule = this.#progress !== undefined && stored?.rule !== rule.text
    const needsWrite = update.progress !== own || (own !== stored && !isOtherRule)
    if (needsWrite && !(await this.#write(context, row!.rev, update))) return false
    if (stored !== undefined && ranByWrongClock(stored, now)) this.#warnOfClock(stored)
    if (update.progress !== own) this.#reportOverlaps(update)
    this.#progress = update.progress
    return true
  }

  #ruleAt(now: number): Rule {
    const { cron, timeZone } = this.#schedule
    this.#since = Math.min(this.#since, now)
    return { text: `${cron} ${timeZone}`, nextTime: this.#nextTime, since: this.#since }
  }

  /** Moves the schedule past `now`. All missed times together get at most one send. */
  async #updateAt(store: Store, rule: Rule, before: Progress, now: number): Promise<Update> {
    const { name, overlap } = this.#schedule
    const isOverlap =
      (await isUnfinished(store, before)) ||
      (overlap === 'skipWhileOpen' && (await hasOpenRuns(store, this.#target, name)))
    const overlaps = isOverlap ? (before.overlaps ?? 0) + 1 : 0
    const progress = { ...before, last: now, next: timeAfter(rule, before, now), overlaps }
    if (isOverlap && overlap !== 'queue') return { progress, isSkipped: true }
    const send = this.#sendFor(before.next, now)
    return { progress: { ...progress, run: { path: send.path, name: send.name, time: before.next } }, send }
  }

  #sendFor(time: number, due: number): StoredTimer {
    const id = newId()
    const body = toBytes(packCall({ name: this.#schedule.name, args: [], version: 0 }))
    return { path: this.#target, name: scheduledName(id, time), id, due, attempts: 0, error: '', body }
  }

  async #write({ store, timers }: SchedulerContext, base: number, { progress, send }: Update): Promise<boolean> {
    const row = { path: this.#path, base, rev: newRevision(), version: 0, state: toBytes(pack(progress, 'state')) }
    const setTimers = send === undefined ? [] : [send]
    const applied = await store.commit([{ ...row, receipts: [], clearsTimers: false, deleteTimers: [], setTimers }])
    if (applied.length === 0) return false
    if (send !== undefined) timers.offer(send)
    return true
  }

  #reportOverlaps({ progress: { overlaps = 0 }, isSkipped }: Update): void {
    if (isSkipped === true) {
      this.#skipped += 1
      areaLog('store').info(
        `the schedule ${this.#schedule.name} of '${this.kind}' skips a time: its last run is unfinished`,
      )
    } else if (overlaps >= BACKLOG_TIMES)
      this.#warn(
        `builds up a backlog, because its last run was unfinished at ${BACKLOG_TIMES} times in a row: give it overlap: 'skip'`,
      )
  }

  #warnOfClock({ last }: Progress): void {
    this.#warn(
      `has run for ${new Date(last).toISOString()}, which is in the future, and goes on from now: check the clocks of all hosts`,
    )
  }

  #warn(text: string): void {
    if (this.#warnings.admit(text))
      areaLog('store').warn(`the schedule ${this.#schedule.name} of '${this.kind}' ${text}`)
  }
}

/** A parked run does nothing more by itself, so it counts as finished. */
async function isUnfinished(store: Store, { run }: Progress): Promise<boolean> {
  if (run === undefined) return false
  const [loaded] = await store.load([{ path: run.path, timer: run.name, skipsState: true }])
  return loaded!.timer !== undefined && !isParked(loaded!.timer)
}

/**
 * For `skipWhileOpen`: whether a run that the schedule's last call has started is still open.
 *
 * @param target the path of the schedule's entity
 * @throws StoreFailed
 */
async function hasOpenRuns(store: Store, target: string, schedule: string): Promise<boolean> {
  const [record] = await store.load([{ path: target, timer: startedRunsName(schedule), skipsState: true }])
  if (record!.timer === undefined) return false
  const runs = unpackCall(fromBytes(record!.timer.body)).args as StartedRun[]
  while (runs.length > 0) {
    const loaded = await store.load(runs.slice(0, STORE_PAGE).map(([path, timer]) => ({ path, timer })))
    if (loaded.some(isOpen)) return true
    runs.splice(0, loaded.length)
  }
  return false
}

/** A run whose start is still on its way counts as open. The send and the row come from one snapshot. */
function isOpen({ timer: send, state }: StoreResult): boolean {
  if (send !== undefined) return true
  if (state === undefined) return false
  const run = decode(state) as { status: RunStatus; successor?: unknown }
  return run.successor !== undefined || (run.status !== 'new' && !hasEnded(run))
}
