import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { choose } from '../../patterns/service/balancer.ts'
import type { Member } from '../../patterns/service/member.ts'
import { ENTITY_CHANGED, MAX_CHANGED_PATHS } from '../kind/builtins.ts'
import { Outbox } from '../routing/outbox.ts'
import type { ReplicaDirectory } from '../routing/replica-directory.ts'
import { hasStore } from '../routing/store-group.ts'
import { splitPath } from '../store/format.ts'

/** Changed keys that wait to be sent to one replica. That replica's poll finds any further changes. @limit Internal */
const MAX_WAITING_CHANGES = 10_000

class ChangeOutbox extends Outbox {
  readonly #paths = new Set<string>()

  protected get isEmpty(): boolean {
    return this.#paths.size === 0
  }

  tell(path: string): void {
    if (this.#paths.size >= MAX_WAITING_CHANGES) return
    this.#paths.add(path)
    this.flush()
  }

  protected async sendNext(): Promise<void> {
    const paths = this.#paths.values().take(MAX_CHANGED_PATHS).toArray()
    for (const path of paths) this.#paths.delete(path)
    await this.request(ENTITY_CHANGED, paths)
  }

  protected discard(): void {
    this.#paths.clear()
  }
}

/** Tells a key's owner, which serves the key's watches, of a commit that was made here. A lost notice only delays the watches. */
export class ChangeNotices {
  readonly #runtime: ActorRuntime
  readonly #directory: ReplicaDirectory
  readonly #outboxes = new WeakMap<Member, ChangeOutbox>()

  constructor(runtime: ActorRuntime, directory: ReplicaDirectory) {
    this.#runtime = runtime
    this.#directory = directory
  }

  /** A key's owner, unless this replica owns it. A silent owner counts, because its watchers may still reach it. */
  otherOwnerOf(path: string): Member | undefined {
    const { kind, key } = splitPath(path)
    const replicas = this.#directory.replicasOf(kind).router.members.select()
    const withStore = replicas.filter(({ record }) => hasStore(record))
    const owner = choose(withStore, key)
    return owner?.record.peerId === this.#runtime.self.id ? undefined : owner
  }

  tell(path: string): void {
    const owner = this.otherOwnerOf(path)
    if (owner !== undefined) this.#send(path, owner)
  }

  /** Tells the replica that drives a run. A draining replica has left its groups, so it is not told, and polls instead. */
  tellReplica(path: string, peerId: string): void {
    const known = this.#directory.replicasOf(splitPath(path).kind).router.members.select()
    const replica = known.find(({ record }) => record.peerId === peerId)
    if (replica !== undefined) this.#send(path, replica)
  }

  #send(path: string, replica: Member): void {
    const open = (): ChangeOutbox => new ChangeOutbox(this.#runtime, replica, 'notices of changed entities')
    const outbox = this.#outboxes.getOrInsertComputed(replica, open)
    outbox.tell(path)
  }
}
