// A replica's sign of life: a row of its own, which it rewrites while it has work. liveness.ts reads the other replicas' rows.
import type { BackgroundTask } from '../../node/async/background-task.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { ownStartTime } from '../../node/system/platform.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { OWN_PREFIX, pack, toBytes } from '../store/format.ts'
import { newRevision } from '../store/holds.ts'
import { storeTask } from '../store/retry-log.ts'
import { type Store, StoreFailed, type StoreWrite } from '../store/store.ts'
import { processScope } from './process-scope.ts'
import { ownReplicaId, type ReplicaId } from './replica-id.ts'

export const HEARTBEAT_PREFIX = `${OWN_PREFIX}heartbeat/`
/** How often a replica with running work writes its heartbeat, and for how long after that work. @limit Internal, with HEARTBEAT_IDLE_MS */
export const HEARTBEAT_MS = 1_000
const HEARTBEAT_IDLE_MS = 3_000
/** A heartbeat is late after this long. */
export const LATE_MS = 5_000
/** An attempt begins only this soon after the store has confirmed that its step or timer is this replica's. @limit Internal */
const CONFIRMED_MS = 10_000

/** The state of a heartbeat's row. Each beat gives the row a new revision. */
export interface Beat {
  readonly replica: ReplicaId
  readonly root: ReplicaId
  /** Lets a replica on the same machine see that this one has exited. */
  readonly process: { readonly scope: string; readonly pid: number; readonly startedAt: string | null }
  /** Milliseconds since 1970. */
  readonly at: number
}

export function heartbeatPath({ peerId, inc }: ReplicaId): string {
  return `${HEARTBEAT_PREFIX}${peerId}/${inc}`
}

/** The write that stores a beat, or without a beat deletes the row. */
export function heartbeatWrite(path: string, base: number, beat?: Beat): StoreWrite {
  const row = beat ? { rev: newRevision(), state: toBytes(pack(beat, 'state')) } : { rev: 0, state: undefined }
  return { path, base, version: 0, ...row, receipts: [], clearsTimers: false, deleteTimers: [], setTimers: [] }
}

/** This replica's heartbeat. All times are by `performance.now()`. */
export class Heartbeat {
  readonly #runtime: ActorRuntime
  readonly #store: Store
  readonly #task: BackgroundTask
  readonly #workChecks: (() => boolean)[] = []
  /** Set while the row may exist. */
  #row: { readonly path: string; rev: number } | undefined
  #process: Beat['process'] | undefined
  #isOn = false
  #firstBeat: Promise<void> | undefined
  #neededAt = -Infinity
  /** When the last stored beat was sent, and since when the beats have had no gap. */
  #sentAt = -Infinity
  #steadySince = Infinity
  #failedAt = -Infinity

  constructor(runtime: ActorRuntime, store: Store) {
    this.#runtime = runtime
    this.#store = store
    this.#task = storeTask(runtime.scope, 'writing the heartbeat', HEARTBEAT_MS, async () => await this.#tick())
  }

  /** Whether this replica has work, but no recent beat in the store. */
  get isLate(): boolean {
    return this.#isOn && performance.now() - this.#sentAt > LATE_MS
  }

  /** Once started, the heartbeat continues while `hasWork` returns true. */
  keepWhile(hasWork: () => boolean): void {
    this.#workChecks.push(hasWork)
  }

  /** Starts the heartbeat, unless it is going. */
  start(): void {
    this.#neededAt = performance.now()
    if (this.#isOn) return
    this.#isOn = true
    this.#firstBeat = this.#task.run()
  }

  /** Like {@link start}, and waits until a recent beat is in the store. @throws StoreFailed */
  async ensure(): Promise<void> {
    this.start()
    if (this.isLate) await this.#firstBeat
    if (this.isLate) await this.#task.run()
    if (this.#isSteady()) return
    const message = this.#task.problem ?? `the store ${this.#store.location} has not taken a heartbeat in time`
    throw new StoreFailed(message, { isTransient: true })
  }

  /**
   * Whether this replica still owns the work that it has claimed by a write sent at `sentAt`. No other replica takes work
   * over while the beats have no gap. A takeover that was decided before the first beat conflicts with the claim's write.
   */
  covers(sentAt: number): boolean {
    return sentAt >= this.#steadySince && this.#isSteady() && performance.now() - sentAt < CONFIRMED_MS
  }

  /** Whether the store has failed or hung since this time. If no failure is known, a beat tests the store now. */
  async hasFailedSince(time: number): Promise<boolean> {
    if (this.#failedAt >= time) return true
    this.start()
    const beating = this.#task.run().then(() => true)
    const isAnswered = await waitAtMost(LATE_MS, beating, { scopes: [this.#runtime.scope] })
    return isAnswered === undefined || this.#failedAt >= time
  }

  /** Deletes the row, once the actor has stopped. @throws StoreFailed */
  async close(): Promise<void> {
    // The stopped task only waits for its last beat.
    await this.#task.run()
    await this.#remove()
  }

  #isSteady(): boolean {
    return performance.now() - this.#sentAt < CONFIRMED_MS
  }

  async #tick(): Promise<number | void> {
    if (this.#workChecks.some((hasWork) => hasWork())) this.#neededAt = performance.now()
    this.#isOn = performance.now() - this.#neededAt < HEARTBEAT_IDLE_MS
    if (!this.#isOn) return await this.#remove()
    try {
      await this.#beat()
      return HEARTBEAT_MS
    } catch (error) {
      this.#failedAt = performance.now()
      throw error
    }
  }

  async #beat(): Promise<void> {
    const beat = this.#newBeat()
    const path = heartbeatPath(beat.replica)
    // An actor's incarnation can grow while it runs.
    if (this.#row?.path !== path) await this.#remove()
    this.#row ??= { path, rev: 0 }
    const sentAt = performance.now()
    await this.#write(beat)
    if (performance.now() - sentAt > LATE_MS) this.#failedAt = performance.now()
    if (!this.#isSteady()) this.#steadySince = performance.now()
    this.#sentAt = sentAt
  }

  async #remove(): Promise<void> {
    this.#sentAt = -Infinity
    if (this.#row !== undefined) await this.#write(undefined)
    this.#row = undefined
  }

  /** Overwrites the row. The known revision is out of date after a lost answer, or if another replica has deleted the row. */
  async #write(beat: Beat | undefined): Promise<void> {
    const row = this.#row!
    for (let tries = 0; tries < 2; tries++) {
      const write = heartbeatWrite(row.path, row.rev, beat)
      const isApplied = (await this.#store.commit([write])).length > 0
      row.rev = isApplied ? write.rev : (await this.#store.load([{ path: row.path }]))[0]!.rev
      if (isApplied) return
    }
    throw new StoreFailed(`the store ${this.#store.location} has refused a heartbeat`, { isTransient: true })
  }

  #newBeat(): Beat {
    const { root, discovery } = this.#runtime
    const replica = ownReplicaId(this.#runtime)
    const rootInc = discovery.state.registry.get(root)?.inc ?? replica.inc
    // Outside Linux, reading the start time costs a process or a pipe. Without it, a reused pid only delays a takeover.
    const startedAt = process.platform === 'linux' ? ownStartTime() : null
    this.#process ??= { scope: processScope(), pid: process.pid, startedAt }
    return { replica, root: { peerId: root, inc: rootInc }, process: this.#process, at: Date.now() }
  }
}
