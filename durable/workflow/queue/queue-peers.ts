// The replicas that share a workflow's queue: which are workers, which is the dispatcher, and how hints reach them.
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { choose } from '../../../patterns/service/balancer.ts'
import type { Member } from '../../../patterns/service/member.ts'
import { ENTITY_QUEUE } from '../../kind/builtins.ts'
import type { KindReplicas } from '../../routing/kind-replicas.ts'
import { Outbox } from '../../routing/outbox.ts'
import { POLLER_KEY } from '../../timers/owners.ts'
import { type Hint, MAX_SENT_HINTS, type QueueNews } from './hints.ts'

/** Hints about one queue that wait for one replica. Beyond that, the dispatcher looks in the store. @limit Internal */
const MAX_WAITING_HINTS = 20_000

interface PeersOptions {
  readonly runtime: ActorRuntime
  readonly workflow: string
  readonly replicas: KindReplicas
  readonly capacity: () => number
  readonly onLoss: () => void
}

class HintOutbox extends Outbox {
  readonly #options: PeersOptions
  readonly #hints: Hint[] = []

  constructor(options: PeersOptions, replica: Member) {
    super(options.runtime, replica, `hints about the queue of ${options.workflow}`)
    this.#options = options
  }

  tell(hint: Hint, mayWait: boolean): void {
    if (this.#hints.length < MAX_WAITING_HINTS) this.#hints.push(hint)
    else this.#options.onLoss()
    if (!mayWait) this.flush()
  }

  async send(hints: readonly Hint[]): Promise<void> {
    const { workflow, replicas, capacity } = this.#options
    const news: QueueNews = { workflow, room: capacity(), hints }
    try {
      await this.request(ENTITY_QUEUE, news)
    } catch (error) {
      if (!this.runtime.scope.cancelled) replicas.probe(this.replica)
      throw error
    }
  }

  protected get isEmpty(): boolean {
    return this.#hints.length === 0
  }

  protected async sendNext(): Promise<void> {
    await this.send(this.#hints.splice(0, MAX_SENT_HINTS))
  }

  protected discard(): void {
    this.#hints.length = 0
    this.#options.onLoss()
  }
}

export class QueuePeers {
  readonly #options: PeersOptions
  readonly #outboxes = new WeakMap<Member, HintOutbox>()

  constructor(options: PeersOptions) {
    this.#options = options
  }

  /** The replicas that may begin a step, also those that are silent or lack their store for now. */
  get members(): readonly Member[] {
    return this.#options.replicas.router.members.select()
  }

  /** The replicas that answer and can use their store. */
  get all(): readonly Member[] {
    return this.#options.replicas.candidates('')
  }

  /** The replicas that can get slots. */
  get workers(): readonly Member[] {
    const { hasBegun } = this.#options.runtime.drain
    return this.all.filter((replica) => !(hasBegun && this.isSelf(replica)))
  }

  /**
   * The worker that should be the dispatcher. Each replica computes this by hashing, without a vote. The hashed key is that
   * of the timers' poller, because the other replicas already notice when the poller falls silent.
   */
  get elected(): Member | undefined {
    return choose(this.workers, POLLER_KEY)
  }

  isSelf(replica: Member | undefined): boolean {
    return replica?.record.peerId === this.#options.runtime.self.id
  }

  /** Finds out whether a replica answers. A silent replica gets no slots until it answers again. */
  probe(replica: Member): void {
    if (!this.isSelf(replica)) this.#options.replicas.probe(replica)
  }

  /** Adds a hint to the next request to another replica. @param mayWait if set, the hint causes no request of its own */
  tell(replica: Member, hint: Hint, mayWait = false): void {
    this.#outboxOf(replica).tell(hint, mayWait)
  }

  /** Sends hints in a request of their own. Resolves when the other replica has handled them. @throws as a call does */
  send(replica: Member, hints: readonly Hint[]): Promise<void> {
    return this.#outboxOf(replica).send(hints)
  }

  #outboxOf(replica: Member): HintOutbox {
    return this.#outboxes.getOrInsertComputed(replica, () => new HintOutbox(this.#options, replica))
  }
}
