import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import { CancelScope, outsideScopes } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { refusesFunction } from '../../rpc/caller/refusals.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { choose } from '../../patterns/service/balancer.ts'
import type { Member } from '../../patterns/service/member.ts'
import { ENTITY_CHANGED, MAX_CHANGED_PATHS } from '../entity/builtins.ts'
import type { EntityClient } from '../entity/client/client.ts'
import { hasStore } from '../entity/store-group.ts'
import { splitPath } from '../store/format.ts'

/** Changed keys that wait to be sent to one replica. Its poll finds any others. @limit Internal */
const MAX_WAITING_CHANGES = 10_000

class Outbox {
  readonly paths = new Set<string>()
  isSending = false
  /** A replica of release 0.3.0 takes no notices. It needs none, because it polls all its watched rows. */
  isRefused = false
}

/** Tells a key's usual replica, which has its watches, of a commit that was made here. A lost notice only delays them. */
export class ChangeNotices {
  readonly #runtime: ActorRuntime
  readonly #client: EntityClient
  readonly #outboxes = new WeakMap<Member, Outbox>()

  constructor(runtime: ActorRuntime, client: EntityClient) {
    this.#runtime = runtime
    this.#client = client
  }

  /** A key's usual replica, unless that is this one. A silent replica counts, because watchers may still hear it. */
  otherOwnerOf(path: string): Member | undefined {
    const { kind, key } = splitPath(path)
    const replicas = this.#client.replicasOf(kind).router.members.select()
    const withStore = replicas.filter(({ record }) => hasStore(record))
    const owner = choose(withStore, key)
    return owner?.record.peerId === this.#runtime.self.id ? undefined : owner
  }

  tell(path: string): void {
    const owner = this.otherOwnerOf(path)
    if (owner === undefined) return
    const outbox = this.#outboxes.get(owner) ?? new Outbox()
    this.#outboxes.set(owner, outbox)
    if (outbox.isRefused || outbox.paths.size >= MAX_WAITING_CHANGES) return
    outbox.paths.add(path)
    if (outbox.isSending) return
    // A request is never cancelled, because an unanswered cancel would get a replica killed that is only busy.
    const scope = CancelScope.beside(this.#runtime.scope)
    void outsideScopes(() => scope.run(async () => await this.#sendAll(owner, outbox)))
  }

  async #sendAll(owner: Member, outbox: Outbox): Promise<void> {
    outbox.isSending = true
    // The other keys of this commit join the request.
    await Promise.resolve()
    try {
      while (outbox.paths.size > 0 && !this.#runtime.scope.cancelled) {
        const paths = outbox.paths.values().take(MAX_CHANGED_PATHS).toArray()
        for (const path of paths) outbox.paths.delete(path)
        await ask(owner.portal, ENTITY_CHANGED, paths)
      }
    } catch (error) {
      outbox.paths.clear()
      outbox.isRefused = refusesFunction(error)
      // The changes are in the store, where that replica's poll finds them.
      areaLog('store').debug(`${owner.record.name} was not told of changed entities: ${describeError(error)}`)
    } finally {
      outbox.isSending = false
    }
  }
}
