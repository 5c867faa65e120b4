import type { ActorRecord } from '../../discovery/records/record.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { kinds } from '../kind/kind.ts'
import type { TimerClaim } from '../store/timer-status.ts'
import type { ReplicaDirectory } from './replica-directory.ts'
import type { ReplicaId } from './replica-id.ts'

/** A living replica has this long after an attempt's timeout to record its failure. @limit Internal */
const CLAIM_GRACE_MS = 10_000
/** An attempt stays with a silent replica until its timeout, but for at most this long a silence. @limit Internal */
const MAX_SILENT_ATTEMPT_MS = 300_000
/** Calls wait for a key that a silent replica's attempt holds for at most this long a silence. @limit Internal */
// It is half the default timeout of a call, so that calls outlast the loss of a host.
const MAX_SILENT_HOLD_MS = 15_000
/** A silent replica keeps its runs for this long. Its running steps then begin again elsewhere. @limit Internal */
export const DRIVER_SILENCE_MS = 30_000
/**
 * A replica aborts its steps after it has known for this long that it is cut off. With the time that it takes to notice, that
 * is less than DRIVER_SILENCE_MS.
 * @limit Internal
 */
export const CUT_OFF_MS = 15_000
/** A new replica can claim work before gossip has brought its record. Others wait this long for it. @limit Internal */
const NEW_REPLICA_MS = 10_000
/** A replica that nobody has asked about for this long may have answered in between. */
const FORGET_SILENCE_MS = 10_000

/** A replica whose root was declared dead, which proves only that it was silent. `at` is by `performance.now()`. */
interface Loss {
  readonly record: ActorRecord
  readonly at: number
}

/** Judges whether other replicas may still be at work on their timers and runs. */
export class Liveness {
  readonly #runtime: ActorRuntime
  readonly #directory: ReplicaDirectory
  /** By peer id. */
  readonly #losses = new Map<string, Loss>()
  /** By peer id, in the time of `performance.now()`. */
  readonly #silences = new Map<string, { readonly since: number; readonly askedAt: number }>()

  constructor(runtime: ActorRuntime, directory: ReplicaDirectory) {
    this.#runtime = runtime
    this.#directory = directory
  }

  start(): void {
    const unlisten = this.#runtime.discovery.onEvent((event) => {
      if (event.type === 'down' && event.record.modules.some((name) => kinds.has(name))) this.#noteEnd(event.record)
    })
    this.#runtime.atEnd(unlisten)
  }

  /** Whether a timer must be left to the replica that has claimed it. */
  keepsAttempt(kind: string, claim: TimerClaim): boolean {
    return this.#silenceOfClaim(kind, claim) < MAX_SILENT_ATTEMPT_MS
  }

  /** Whether the other calls and timers of a key must wait for the attempt that holds it. */
  keepsKey(kind: string, claim: TimerClaim): boolean {
    return this.#silenceOfClaim(kind, claim) < MAX_SILENT_HOLD_MS
  }

  /** The replicas of a kind that were lost in the last `ms`, and may still be running. */
  lostWithin(kind: string, ms: number): ActorRecord[] {
    const since = performance.now() - Math.min(ms, MAX_SILENT_ATTEMPT_MS)
    const recent = [...this.#losses.values()].filter((loss) => loss.at > since && this.#mayLive(loss.record))
    return recent.map(({ record }) => record).filter(({ modules }) => modules.includes(kind))
  }

  /**
   * Probes another replica, and returns the milliseconds for which it has been silent or without its store. Returns
   * `Infinity` if it has surely ended, and for this actor, whose callers ask only about work that it no longer has.
   */
  silenceOf(kind: string, { peerId, inc }: ReplicaId): number {
    const { self, discovery } = this.#runtime
    if (peerId === self.id) return Infinity
    if (discovery.state.registry.get(peerId)?.inc === inc)
      return this.#isFit(kind, peerId) ? this.#noteAnswer(peerId) : this.#noteSilence(peerId, performance.now())
    const loss = this.#losses.get(peerId)
    if (loss?.record.inc === inc) return this.#mayLive(loss.record) ? this.#noteSilence(peerId, loss.at) : Infinity
    if (!this.#mayBeNew(peerId, inc)) return Infinity
    const unknownMs = this.#noteSilence(peerId, performance.now())
    return unknownMs < NEW_REPLICA_MS ? unknownMs : Infinity
  }

  /** Like {@link silenceOf}, but also `Infinity` once the attempt has timed out. */
  #silenceOfClaim(kind: string, claim: TimerClaim): number {
    return wallTime() > claim.until + CLAIM_GRACE_MS ? Infinity : this.silenceOf(kind, claim)
  }

  /** Whether a replica that is neither visible nor lost may only be too new to be visible. */
  #mayBeNew(peerId: string, inc: number): boolean {
    const { registry } = this.#runtime.discovery.state
    if ((registry.tombstone(peerId)?.inc ?? -1) >= inc) return false
    const record = registry.stored(peerId)?.record
    // Its record has arrived, and is hidden because its parent has ended or its root is taken for dead.
    if (record !== undefined && record.inc >= inc) return record.inc === inc && this.#mayLive(record)
    // One that is older than this tree is left from before a restart, which must not wait for it.
    const root = registry.get(this.#runtime.root)
    return root !== undefined && inc >= root.inc
  }

  #isFit(kind: string, peerId: string): boolean {
    const replicas = this.#directory.replicasOf(kind)
    const replica = replicas.router.members.select().find(({ record }) => record.peerId === peerId)
    // A draining replica has left its groups, and finishes its attempts.
    if (replica === undefined) return true
    replicas.probe(replica)
    return replicas.candidates('').includes(replica)
  }

  #noteAnswer(peerId: string): number {
    this.#silences.delete(peerId)
    return 0
  }

  /** Returns how long the silence has lasted. */
  #noteSilence(peerId: string, knownSince: number): number {
    const now = performance.now()
    for (const [id, { askedAt }] of this.#silences) if (now - askedAt > FORGET_SILENCE_MS) this.#silences.delete(id)
    const since = Math.min(knownSince, this.#silences.get(peerId)?.since ?? now)
    this.#silences.set(peerId, { since, askedAt: now })
    return now - since
  }

  /** Records whether a replica that has gone down is lost. One that has left, or whose parent has seen it exit, is not lost. */
  #noteEnd(record: ActorRecord): void {
    const now = performance.now()
    for (const [id, { at }] of this.#losses) if (now - at > MAX_SILENT_ATTEMPT_MS) this.#losses.delete(id)
    const isLost = this.#runtime.discovery.state.registry.tombstone(record.root)?.state === 'dead'
    if (isLost) this.#losses.set(record.peerId, { record, at: now })
    else this.#losses.delete(record.peerId)
  }

  /** Whether a replica's root is only taken for dead. A root that has returned, left, or been seen to exit has settled the question. */
  #mayLive({ root }: ActorRecord): boolean {
    const { registry, exitedRoots } = this.#runtime.discovery.state
    const tombstone = registry.tombstone(root)
    return tombstone?.state === 'dead' && exitedRoots.get(root) !== tombstone.inc
  }
}
