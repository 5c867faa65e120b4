// The replicas that share a workflow's queue, and the way of hints to them.
import { isClockFaked } from '../../../node/scopes/clock.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { choose } from '../../../patterns/service/balancer.ts'
import type { Member } from '../../../patterns/service/member.ts'
import { refusesFunction } from '../../../rpc/caller/refusals.ts'
import { ask } from '../../../rpc/functions/define-builtin.ts'
import { ENTITY_QUEUE } from '../../kind/builtins.ts'
import type { KindReplicas } from '../../routing/kind-replicas.ts'
import { NoticeSender } from '../../routing/outbox.ts'
import { POLLER_KEY } from '../../timers/owners.ts'
import { type Hint, MAX_SENT_HINTS, type QueueNews } from './hints.ts'

/** Hints about one queue that wait for one replica. Beyond that, the dispatcher looks in the store. @limit Internal */
const MAX_WAITING_HINTS = 20_000

/** The replicas in this process, by peer id. A fake clock does not wait for a connection, so they are then told directly. */
export const localReceivers: Map<string, (peer: string, news: QueueNews) => Promise<unknown>> = new Map()

interface PeersOptions {
  readonly runtime: ActorRuntime
  readonly workflow: string
  readonly replicas: KindReplicas
  readonly capacity: () => number
  readonly onLoss: () => void
}

interface Outbox {
  readonly hints: Hint[]
  readonly sender: NoticeSender
}

export class QueuePeers {
  readonly #options: PeersOptions
  readonly #outboxes = new WeakMap<Member, Outbox>()
  /** Those of releases before 0.6.0. */
  readonly #old = new WeakSet<Member>()

  constructor(options: PeersOptions) {
    this.#options = options
  }

  /** Those that are fit, of any release. */
  get all(): readonly Member[] {
    return this.#options.replicas.candidates('')
  }

  /** Those that can get slots. */
  get workers(): readonly Member[] {
    const { hasBegun } = this.#options.runtime.drain
    return this.all.filter((replica) => !this.isOld(replica) && !(hasBegun && this.isSelf(replica)))
  }

  /** It is the one that polls for timers, because the others notice its silence anyway. */
  get elected(): Member | undefined {
    return choose(this.workers, POLLER_KEY)
  }

  isSelf(replica: Member | undefined): boolean {
    return replica?.record.peerId === this.#options.runtime.self.id
  }

  isOld(replica: Member): boolean {
    return this.#old.has(replica)
  }

  /** Finds out whether a replica answers. If not, it is no worker until it does. */
  probe(replica: Member): void {
    if (!this.isSelf(replica)) this.#options.replicas.probe(replica)
  }

  /** Adds a hint to the next request to another replica. @param mayWait if set, it causes no request of its own */
  tell(replica: Member, hint: Hint, mayWait = false): void {
    const { hints, sender } = this.#outboxes.get(replica) ?? this.#openOutbox(replica)
    if (hints.length < MAX_WAITING_HINTS) hints.push(hint)
    else this.#options.onLoss()
    if (!mayWait) sender.flush()
  }

  /** Resolves when another replica has taken the hints. @throws as a call does */
  async send(replica: Member, hints: readonly Hint[]): Promise<void> {
    const { runtime, workflow, capacity } = this.#options
    const news = { workflow, room: capacity(), hints }
    const local = isClockFaked() ? localReceivers.get(replica.record.peerId) : undefined
    try {
      await (local === undefined ? ask(replica.portal, ENTITY_QUEUE, news) : local(runtime.self.id, news))
    } catch (error) {
      if (refusesFunction(error)) this.#old.add(replica)
      else if (!runtime.scope.cancelled) this.probe(replica)
      throw error
    }
  }

  #openOutbox(replica: Member): Outbox {
    const { runtime, workflow, onLoss } = this.#options
    const hints: Hint[] = []
    const sender = new NoticeSender(runtime.scope, {
      label: `hints about the queue of ${workflow} for ${replica.record.name}`,
      get isEmpty() {
        return hints.length === 0
      },
      sendNext: async () => {
        await this.send(replica, hints.splice(0, MAX_SENT_HINTS))
        return true
      },
      discard() {
        hints.length = 0
        onLoss()
      },
    })
    this.#outboxes.set(replica, { hints, sender })
    return { hints, sender }
  }
}
