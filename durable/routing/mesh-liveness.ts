import type { ActorRecord } from '../../discovery/records/record.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { kinds } from '../kind/kind.ts'
import type { ReplicaDirectory } from './replica-directory.ts'
import type { ReplicaId } from './replica-id.ts'

/**
 * A new replica can claim work before gossip has brought its record. Other replicas wait this long for the record.
 * @limit Internal
 */
const NEW_REPLICA_MS = 10_000
/** A silence is forgotten when nobody has asked about it for this long, because the replica may have answered since. */
const FORGET_SILENCE_MS = 10_000

/** A replica whose root was declared dead, which proves only that it was silent. `at` is by `performance.now()`. */
interface Loss {
  readonly record: ActorRecord
  readonly at: number
}

/** What the mesh knows of whether other replicas are alive. */
export class MeshLiveness {
  readonly #runtime: ActorRuntime
  readonly #directory: ReplicaDirectory
  readonly #keepLossMs: number
  /** By peer id. */
  readonly #losses = new Map<string, Loss>()
  /** By peer id, in the time of `performance.now()`. */
  readonly #silences = new Map<string, { readonly since: number; readonly askedAt: number }>()

  /** @param keepLossMs for how long a lost replica may still be at work */
  constructor(runtime: ActorRuntime, directory: ReplicaDirectory, keepLossMs: number) {
    this.#keepLossMs = keepLossMs
    this.#runtime = runtime
    this.#directory = directory
  }

  start(): void {
    const unlisten = this.#runtime.discovery.onEvent((event) => {
      if (event.type === 'down' && event.record.modules.some((name) => kinds.has(name))) this.#recordEnd(event.record)
    })
    this.#runtime.atEnd(unlisten)
  }

  /** Whether a replica has surely ended: it or its root has left, was seen to exit, or has restarted. */
  hasEnded(replica: ReplicaId, root: ReplicaId): boolean {
    const { registry, exitedRoots } = this.#runtime.discovery.state
    const endOf = ({ peerId, inc }: ReplicaId): string | undefined => {
      const tombstone = registry.tombstone(peerId)
      return tombstone?.inc === inc ? tombstone.state : undefined
    }
    if (registry.get(replica.peerId)?.inc === replica.inc) return false
    // Only its parent declares a child dead, when it has exited.
    if (replica.peerId !== root.peerId && endOf(replica) !== undefined) return true
    const hasRestarted = (registry.get(root.peerId)?.inc ?? 0) > root.inc
    return hasRestarted || endOf(root) === 'left' || exitedRoots.get(root.peerId) === root.inc
  }

  /** Finds out whether a replica answers. Returns false if it is known to be silent, or to lack its store. */
  probe(kind: string, { peerId }: Pick<ReplicaId, 'peerId'>): boolean {
    const replicas = this.#directory.replicasOf(kind)
    const replica = replicas.router.members.select().find(({ record }) => record.peerId === peerId)
    // A draining replica has left its groups, and finishes its attempts.
    if (replica === undefined) return true
    replicas.probe(replica)
    return replicas.candidates('').includes(replica)
  }

  /** The replicas of a kind that were lost in the last `ms`, and may still be running. */
  lostWithin(kind: string, ms: number): ActorRecord[] {
    const since = performance.now() - Math.min(ms, this.#keepLossMs)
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
      return this.probe(kind, { peerId }) ? this.#recordAnswer(peerId) : this.#recordSilence(peerId, performance.now())
    const loss = this.#losses.get(peerId)
    if (loss?.record.inc === inc) return this.#mayLive(loss.record) ? this.#recordSilence(peerId, loss.at) : Infinity
    if (!this.#mayBeNew(peerId, inc)) return Infinity
    const unknownMs = this.#recordSilence(peerId, performance.now())
    return unknownMs < NEW_REPLICA_MS ? unknownMs : Infinity
  }

  /** Whether a replica that is neither visible nor lost may only be too new to be visible. */
  #mayBeNew(peerId: string, inc: number): boolean {
    const { registry } = this.#runtime.discovery.state
    if ((registry.tombstone(peerId)?.inc ?? -1) >= inc) return false
    const record = registry.stored(peerId)?.record
    // Its record has arrived, and is hidden because its parent has ended or its root is taken for dead.
    if (record !== undefined && record.inc >= inc) return record.inc === inc && this.#mayLive(record)
    // An unknown replica that is older than this actor's root is from before a restart, so nothing waits for it.
    const root = registry.get(this.#runtime.root)
    return root !== undefined && inc >= root.inc
  }

  #recordAnswer(peerId: string): number {
    this.#silences.delete(peerId)
    return 0
  }

  /** Returns how long the silence has lasted. */
  #recordSilence(peerId: string, knownSince: number): number {
    const now = performance.now()
    for (const [id, { askedAt }] of this.#silences) if (now - askedAt > FORGET_SILENCE_MS) this.#silences.delete(id)
    const since = Math.min(knownSince, this.#silences.get(peerId)?.since ?? now)
    this.#silences.set(peerId, { since, askedAt: now })
    return now - since
  }

  /** Records whether a replica that has gone down is lost. It is not lost if it has left, or if its parent has seen it exit. */
  #recordEnd(record: ActorRecord): void {
    const now = performance.now()
    for (const [id, { at }] of this.#losses) if (now - at > this.#keepLossMs) this.#losses.delete(id)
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
