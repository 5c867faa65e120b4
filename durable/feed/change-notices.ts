import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { choose } from '../../patterns/service/balancer.ts'
import type { Member } from '../../patterns/service/member.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { ENTITY_CHANGED, MAX_CHANGED_PATHS } from '../kind/builtins.ts'
import { NoticeSender, type Outbox } from '../routing/outbox.ts'
import type { ReplicaDirectory } from '../routing/replica-directory.ts'
import { hasStore } from '../routing/store-group.ts'
import { declarationPath, splitPath } from '../store/format.ts'

/** Changed keys that wait to be sent to one replica. Its poll finds any others. @limit Internal */
const MAX_WAITING_CHANGES = 10_000

class ChangeOutbox implements Outbox {
  readonly label: string
  /** Whether its answer has shown a release before 0.6.0. Undefined until it answers. */
  isOld: boolean | undefined
  readonly #replica: Member
  readonly #sender: NoticeSender
  readonly #paths = new Set<string>()

  constructor(scope: CancelScope, replica: Member) {
    this.label = `notices of changed entities for ${replica.record.name}`
    this.#replica = replica
    this.#sender = new NoticeSender(scope, this)
  }

  get isEmpty(): boolean {
    return this.#paths.size === 0
  }

  tell(path: string): void {
    // A replica of release 0.3.0 takes no notices. It needs none, because it polls all its watched rows.
    if (this.#sender.refusedAt !== undefined || this.#paths.size >= MAX_WAITING_CHANGES) return
    this.#paths.add(path)
    this.#sender.flush()
  }

  async sendNext(): Promise<boolean> {
    const paths = this.#paths.values().take(MAX_CHANGED_PATHS).toArray()
    for (const path of paths) this.#paths.delete(path)
    this.isOld = (await ask(this.#replica.portal, ENTITY_CHANGED, paths)) !== true
    return true
  }

  discard(): void {
    this.#paths.clear()
  }
}

/** Tells a key's usual replica, which has its watches, of a commit that was made here. A lost notice only delays them. */
export class ChangeNotices {
  readonly #runtime: ActorRuntime
  readonly #directory: ReplicaDirectory
  readonly #outboxes = new WeakMap<Member, ChangeOutbox>()

  constructor(runtime: ActorRuntime, directory: ReplicaDirectory) {
    this.#runtime = runtime
    this.#directory = directory
  }

  /** A key's usual replica, unless that is this one. A silent replica counts, because watchers may still hear it. */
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

  /** Tells the replica that drives a run. One that has left its groups is not told, and polls. */
  tellReplica(path: string, peerId: string): void {
    const known = this.#directory.replicasOf(splitPath(path).kind).router.members.select()
    const replica = known.find(({ record }) => record.peerId === peerId)
    if (replica !== undefined) this.#send(path, replica)
  }

  /** Whether a replica has answered a notice as releases before 0.6.0 do. */
  isOld(replica: Member): boolean {
    return this.#outboxes.get(replica)?.isOld === true
  }

  /** Whether any other replica of a kind may be older than 0.6.0. It asks those that have not answered yet. */
  mayHaveOldReplica(kind: string): boolean {
    const all = this.#directory.replicasOf(kind).router.members.select()
    const others = all.filter(({ record }) => record.peerId !== this.#runtime.self.id)
    const unknown = others.filter((replica) => this.#outboxes.get(replica)?.isOld === undefined)
    for (const replica of unknown) this.#send(declarationPath(kind), replica)
    return unknown.length > 0 || others.some((replica) => this.isOld(replica))
  }

  #send(path: string, replica: Member): void {
    const outbox = this.#outboxes.get(replica) ?? new ChangeOutbox(this.#runtime.scope, replica)
    this.#outboxes.set(replica, outbox)
    outbox.tell(path)
  }
}
