import type { CoreState } from '../../discovery/core/state/state.ts'
import { areaLog } from '../../node/actor/log.ts'
import { LimitExceeded } from '../../node/errors/errors.ts'
import { type CancelScope, currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { transferable } from '../../rpc/codec/transferable.ts'
import type { Subscription } from '../../rpc/streams/fan-out.ts'
import { checkReadable } from '../../rpc/wire/check-readable.ts'
import { type Batch, type Messages, splitBatch } from './batch.ts'
import { ChildRouter } from './child-router.ts'
import { receiveDeliveries, TOPIC_PROTOCOL } from './delivery-stream.ts'
import { unlessNotDelivered } from './flush-at-root.ts'
import { LocalTopics } from './local-topics.ts'
import { type FlushReport, readPublications } from './messages.ts'
import { Outbox } from './outbox.ts'
import { RootRouter } from './root-router.ts'
import type { Router } from './router.ts'
import { MAX_TOPIC_BUFFER, type TopicSubscribeOptions } from './subscription.ts'
import { readTopicName } from './topic-name.ts'

/** Open subscriptions per actor. @limit Topics */
const MAX_TOPIC_SUBSCRIPTIONS = 10_000
/** Further subscriptions that an actor holds for pages, guests and the command. @limit Topics */
const MAX_RELAYED_SUBSCRIPTIONS = 65_536

/** One actor's publishing and subscribing. */
export class Endpoint {
  readonly router: Router
  readonly #self: string
  readonly #mesh: CoreState
  readonly #actorScope: CancelScope
  readonly #scope: CancelScope
  readonly #topics: LocalTopics
  readonly #outbox: Outbox
  readonly #subscriptions = { own: 0, relayed: 0 }

  /** @param scope the scope of background work, which is cancelled after the actor's clean-up */
  constructor(runtime: ActorRuntime, scope: CancelScope) {
    this.#self = runtime.self.id
    this.#mesh = runtime.discovery.state
    this.#actorScope = runtime.scope
    this.#scope = scope
    this.#topics = new LocalTopics(runtime.patterns)
    const deliver = (name: string, item: Batch | number): void => this.#topics.deliver(name, item)
    // Registered before the router, which empties its queues on the same cancel.
    if (!scope.cancelled) scope.onCancel(() => this.#warnOfUnsent())
    this.router = new (runtime.root === runtime.self.id ? RootRouter : ChildRouter)(runtime, scope, deliver)
    this.#outbox = new Outbox(
      (publications) => this.router.publish(publications, this.#self),
      this.router.windowOf?.bind(this.router),
    )
    runtime.network
      .handle(TOPIC_PROTOCOL, (stream, peer) =>
        receiveDeliveries(runtime.rpc.wire(stream, peer), (deliveries) =>
          scope.run(() => this.router.onDeliver(peer, deliveries)),
        ),
      )
      .catch((error: unknown) => areaLog('actor').debug('topics arrive only in calls', error))
  }

  /** Returns a promise if the publisher has to wait. */
  publish(name: string, message: unknown): Promise<void> | undefined {
    this.#checkReadable(message)
    const room = this.#outbox.add(name, message)
    this.#topics.get(name).published += 1
    // The flush at exit may be over already.
    return this.#actorScope.cancelled ? this.#flushLate() : room
  }

  async flush(): Promise<void> {
    await this.#outbox.flush()
    await this.router.flush(this.#self)
  }

  /** A child's root sends on what it has received, so only a root waits for the subscribers. */
  async flushAtExit(): Promise<void> {
    await this.#outbox.sent()
    if (this.router instanceof RootRouter) await this.router.flushAtExit()
  }

  async subscribe(
    name: string,
    options: TopicSubscribeOptions,
    relay?: (batch: Batch) => Messages,
  ): Promise<Subscription<unknown>> {
    const scope = currentScope()
    // This actor's earlier messages must not reach the new subscription.
    await untilCancelled(scope, this.#outbox.sent())
    scope.throwIfCancelled()
    this.#scope.throwIfCancelled()
    const holder = relay === undefined ? 'own' : 'relayed'
    if (holder === 'relayed' && this.#subscriptions.relayed >= MAX_RELAYED_SUBSCRIPTIONS)
      throw new LimitExceeded(
        'MAX_RELAYED_SUBSCRIPTIONS',
        `cannot subscribe to '${name}': the gateway has too many subscriptions; try later`,
      )
    if (holder === 'own' && this.#subscriptions.own >= MAX_TOPIC_SUBSCRIPTIONS)
      throw new LimitExceeded(
        'MAX_TOPIC_SUBSCRIPTIONS',
        `cannot subscribe to '${name}': this actor already has ${MAX_TOPIC_SUBSCRIPTIONS} subscriptions; close some first`,
      )
    const { inbound } = this.router
    const release = (): void => {
      this.#subscriptions[holder] -= 1
      inbound.release(name)
    }
    const subscription = this.#topics.subscribe(name, options, [scope, this.#scope], release, relay)
    this.#subscriptions[holder] += 1
    try {
      inbound.acquire(name)
      await untilCancelled(scope, inbound.announced(name))
    } catch (error) {
      await subscription.reader.return()
      throw error
    }
    return subscription.reader
  }

  /** Serves the built-in `publish`, for descendants and the command. */
  async publishForPeer(peer: string, publications: unknown, flush: boolean): Promise<FlushReport | void> {
    await untilCancelled(currentScope(), this.router.publish(readPublications(publications), peer))
    if (flush) return await untilCancelled(currentScope(), this.router.flush(peer))
  }

  /** Serves the built-in `subscribe`. Yields 0 once subscribed, then each encoded `[message]` or number of lost messages. */
  async *subscribeForPeer(name: unknown): AsyncGenerator<unknown> {
    const subscription = await this.subscribe(readTopicName(name), { buffer: MAX_TOPIC_BUFFER }, splitBatch)
    try {
      yield 0
      for (;;) yield (await subscription.next()).value
    } finally {
      await subscription.return()
    }
  }

  /** A publisher does not know the subscribers, so any root of the last release counts as one. */
  #checkReadable(message: unknown): void {
    const { election, registry } = this.#mesh
    if (election.olderRoots.size === 0) return
    const id = election.olderRoots.values().next().value!
    checkReadable({ olderPeer: { name: registry.get(id)?.name ?? id, id } }, transferable(message, 'message'))
  }

  async #flushLate(): Promise<void> {
    await this.#outbox.flush()
    await (this.router instanceof RootRouter
      ? this.router.flushAtExit()
      : this.router.flush().catch(unlessNotDelivered))
  }

  #warnOfUnsent(): void {
    const count = this.#outbox.unsent + this.router.unconfirmed
    if (count > 0)
      areaLog('actor').warn(`up to ${count} topic messages had not reached all subscribers when this actor ended`)
  }
}
