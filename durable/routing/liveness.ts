// Judges whether other replicas are still at work on their timers and runs. See docs/internals/liveness.md.
import { wallTime } from '../../node/scopes/clock.ts'
import { isRunning } from '../../node/system/platform.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { decode } from '../../rpc/codec/codec.ts'
import { STORE_PAGE } from '../store/format.ts'
import { listPages } from '../store/paging.ts'
import { MAX_CLOCK_OFFSET_MS } from '../store/store-clock.ts'
import type { Store, StoredRow } from '../store/store.ts'
import type { TimerClaim } from '../store/timer-status.ts'
import {
  type Beat,
  Heartbeat,
  HEARTBEAT_MS,
  HEARTBEAT_PREFIX,
  heartbeatPath,
  heartbeatWrite,
  LATE_MS,
} from './heartbeat.ts'
import { MeshLiveness } from './mesh-liveness.ts'
import { processScope } from './process-scope.ts'
import type { ReplicaDirectory } from './replica-directory.ts'
import { ownReplicaId, type ReplicaId } from './replica-id.ts'

/** A living replica has this long after an attempt's timeout to record its failure. @limit Internal */
const CLAIM_GRACE_MS = 10_000
/** An attempt stays with a silent replica until its timeout, or until the silence has lasted this long. @limit Internal */
const MAX_SILENT_ATTEMPT_MS = 300_000
/** Calls wait for a key that a silent replica's attempt holds, until the silence has lasted this long. @limit Internal */
// It is half the default timeout of a call, so that calls outlast the loss of a host.
const MAX_SILENT_HOLD_MS = 15_000
/** A silent replica keeps its runs for this long. Its running steps then begin again elsewhere. @limit Internal */
export const DRIVER_SILENCE_MS = 30_000
/** A replica aborts its steps when its heartbeat has been late for this long, which is before it loses them. @limit Internal */
export const CUT_OFF_MS = 15_000
/** A gap between two reads counts as at most this much silence. It may have been an outage, in which nobody could write. */
const MAX_COUNTED_GAP_MS = 3_000
/** An old heartbeat counts as this much silence when it is first read. That leaves its writer time to return from an outage. */
const OLD_BEAT_SILENCE_MS = 20_000

/** Another replica's heartbeat, as it was last read. */
interface ObservedBeat {
  readonly rev: number
  readonly beat: Beat
  /** For how long this replica has seen the heartbeat unchanged, or `Infinity` if the writer's process has exited. */
  readonly silentMs: number
}

/** A replica is judged by its heartbeat in the store. Without a heartbeat, it is judged by the mesh. */
export class Liveness {
  readonly heartbeat: Heartbeat
  readonly mesh: MeshLiveness
  readonly #runtime: ActorRuntime
  readonly #store: Store
  /** By path. */
  #seen = new Map<string, ObservedBeat>()
  /** By `performance.now()`. */
  #readAt = -Infinity
  #lastRead: Promise<unknown> | undefined
  #nextRead: Promise<void> | undefined

  constructor(runtime: ActorRuntime, directory: ReplicaDirectory, store: Store) {
    this.heartbeat = new Heartbeat(runtime, store)
    this.mesh = new MeshLiveness(runtime, directory, MAX_SILENT_ATTEMPT_MS)
    this.#runtime = runtime
    this.#store = store
  }

  /** The other replicas that had a heartbeat at the last read. */
  get others(): ReplicaId[] {
    return Array.from(this.#seen.values(), ({ beat }) => beat.replica)
  }

  /**
   * Whether a replica had a fresh heartbeat at the last read, and is not in this mesh now: a second program, or the
   * other side of a split.
   */
  get hasOutsiders(): boolean {
    const { registry } = this.#runtime.discovery.state
    const isOutside = ({ replica, root }: Beat): boolean =>
      registry.get(replica.peerId) === undefined && !this.mesh.hasEnded(replica, root)
    return this.#seen.values().some(({ beat, silentMs }) => silentMs < LATE_MS && isOutside(beat))
  }

  /** Whether a timer must be left to the replica that has claimed it. @throws StoreFailed */
  async keepsAttempt(kind: string, claim: TimerClaim): Promise<boolean> {
    return !hasTimedOut(claim) && (await this.#wasHeardWithin(MAX_SILENT_ATTEMPT_MS, kind, claim))
  }

  /** Whether the other calls and timers of a key must wait for the attempt that holds it. @throws StoreFailed */
  async keepsKey(kind: string, claim: TimerClaim): Promise<boolean> {
    return !hasTimedOut(claim) && (await this.#wasHeardWithin(MAX_SILENT_HOLD_MS, kind, claim))
  }

  /** Whether a run must be left to its driver. @throws StoreFailed */
  async keepsRun(workflow: string, driver: ReplicaId): Promise<boolean> {
    return await this.#wasHeardWithin(DRIVER_SILENCE_MS, workflow, driver)
  }

  /**
   * The milliseconds for which another replica has been silent, or `Infinity` if it has ended. This is only a suspicion,
   * because it goes by the last read.
   */
  silenceOf(kind: string, replica: ReplicaId): number {
    const seen = this.#seen.get(heartbeatPath(replica))
    if (seen === undefined) return this.mesh.silenceOf(kind, replica)
    if (this.mesh.hasEnded(replica, seen.beat.root)) return Infinity
    if (seen.silentMs < LATE_MS) return 0
    // A failed probe moves the silent replica's keys to other replicas, which then check the runs of those keys.
    this.mesh.probe(kind, replica)
    return seen.silentMs
  }

  /** Reads all heartbeats. Callers share a read, but only one that begins after their call. @throws StoreFailed */
  read(): Promise<void> {
    // The callers of the last read have got its error.
    this.#nextRead ??= Promise.allSettled([this.#lastRead]).then(async () => {
      this.#lastRead = this.#nextRead
      this.#nextRead = undefined
      await this.#readNow()
    })
    return this.#nextRead
  }

  /**
   * Whether a replica has been silent for less than `ms`. Only a fresh read can say no, because the last read may be
   * older than the work in question.
   */
  async #wasHeardWithin(ms: number, kind: string, replica: ReplicaId): Promise<boolean> {
    const isOutdated = performance.now() - this.#readAt > HEARTBEAT_MS
    if (isOutdated || this.silenceOf(kind, replica) >= ms) await this.read()
    return this.silenceOf(kind, replica) < ms
  }

  async #readNow(): Promise<void> {
    // Silence counts only while this replica can write. On a full disk, reads work and no heartbeat does.
    if (this.#seen.values().some((seen) => this.#isInDoubt(seen))) await this.heartbeat.ensure()
    const gapMs = Math.min(MAX_COUNTED_GAP_MS, performance.now() - this.#readAt)
    const rows = await this.#listOthers()
    this.#readAt = performance.now()
    this.#seen = new Map(rows.map((row) => [row.path, observeBeat(row, this.#seen.get(row.path), gapMs)]))
    await this.#deleteAbandoned()
  }

  #isInDoubt({ beat, silentMs }: ObservedBeat): boolean {
    return silentMs >= LATE_MS && silentMs < DRIVER_SILENCE_MS && !this.mesh.hasEnded(beat.replica, beat.root)
  }

  async #listOthers(): Promise<StoredRow[]> {
    const ownPath = heartbeatPath(ownReplicaId(this.#runtime))
    const pages = await Array.fromAsync(listPages(this.#store, HEARTBEAT_PREFIX))
    return pages.flat().filter(({ path }) => path !== ownPath)
  }

  /** Deletes the heartbeats that killed replicas have left, once they protect no work. */
  async #deleteAbandoned(): Promise<void> {
    const abandoned = this.#seen
      .entries()
      .filter(
        ([, { beat, silentMs }]) => Math.min(silentMs, Math.abs(Date.now() - beat.at)) > 2 * MAX_SILENT_ATTEMPT_MS,
      )
    const deletions = Array.from(abandoned.take(STORE_PAGE), ([path, { rev }]) => heartbeatWrite(path, rev))
    if (deletions.length > 0) await this.#store.commit(deletions)
  }
}

/** Compares a heartbeat with the read before, which was `gapMs` ago. */
function observeBeat({ rev, state }: StoredRow, before: ObservedBeat | undefined, gapMs: number): ObservedBeat {
  const beat = decode(state) as Beat
  if (hasExited(beat.process)) return { rev, beat, silentMs: Infinity }
  if (before !== undefined) return { rev, beat, silentMs: rev === before.rev ? before.silentMs + gapMs : 0 }
  const isOld = Date.now() - beat.at > 2 * MAX_CLOCK_OFFSET_MS + OLD_BEAT_SILENCE_MS
  return { rev, beat, silentMs: isOld ? OLD_BEAT_SILENCE_MS : 0 }
}

function hasExited({ scope, pid, startedAt }: Beat['process']): boolean {
  return scope === processScope() && !isRunning(pid, startedAt)
}

function hasTimedOut({ until }: TimerClaim): boolean {
  return wallTime() > until + CLAIM_GRACE_MS
}
