import { areaLog } from '../../node/actor/log.ts'
import { CancelScope, currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import type { GatewayLink } from '../../features/guest/gateway-link.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { type ArgumentsOf, ask } from '../../rpc/functions/define-builtin.ts'
import { PUBLISH } from './builtins.ts'
import type { Subscription } from '../../rpc/streams/fan-out.ts'
import { flushAtRoot, unlessNotDelivered } from './flush-at-root.ts'
import { LocalTopics } from './local-topics.ts'
import { Outbox } from './outbox.ts'
import { batchOf, readSubscription, sinkOf } from './read-subscription.ts'
import type { TopicSubscribeOptions } from './subscription.ts'

/** A guest's publishing and subscribing. The gateway's root does both on its behalf. */
export class GuestEndpoint {
  readonly #actorScope: CancelScope
  readonly #scope: CancelScope
  readonly #link: GatewayLink
  readonly #gateway: Portal
  readonly #topics: LocalTopics
  readonly #outbox: Outbox

  /** @param scope the scope of background work, which is cancelled after the actor's clean-up */
  constructor(runtime: ActorRuntime, link: GatewayLink, scope: CancelScope) {
    this.#actorScope = runtime.scope
    this.#scope = scope
    this.#link = link
    this.#gateway = link.rpc.portal(link.gateway)
    this.#topics = new LocalTopics(runtime.patterns)
    this.#outbox = new Outbox((publications) => this.#send(publications))
  }

  /** Returns a promise if the publisher has to wait. */
  publish(name: string, message: unknown): Promise<void> | undefined {
    // Sent alone, so that its refusal reaches this publisher and does not fail other messages.
    if (this.#link.lacks(`publish ${name}`)) return this.#send([[name, batchOf(message)]])
    const room = this.#outbox.add(name, message)
    this.#topics.get(name).published += 1
    return this.#actorScope.cancelled ? this.flush().catch(unlessNotDelivered) : room
  }

  async flush(): Promise<void> {
    await this.#outbox.flush()
    await flushAtRoot(this.#send([], true))
  }

  async flushAtExit(): Promise<void> {
    await this.#outbox.flush().catch((error: Error) => areaLog('actor').warn(error.message))
  }

  /** The subscription fails when the gateway is lost, because nobody could count the missed messages. */
  async subscribe(name: string, options: TopicSubscribeOptions): Promise<Subscription<unknown>> {
    const scope = currentScope()
    // This actor's earlier messages must not reach the new subscription.
    await untilCancelled(scope, this.#outbox.sent())
    const reading = CancelScope.beside(this.#scope)
    const stopReading = (): void => reading.cancel('the subscription was closed')
    const subscription = this.#topics.subscribe(name, options, [scope, this.#scope], stopReading)
    const subscribed = Promise.withResolvers<void>()
    reading
      .run(readSubscription, this.#gateway, name, sinkOf(subscription, subscribed.resolve))
      .catch((error: Error) => {
        subscribed.reject(error)
        subscription.fail(error)
      })
    try {
      await untilCancelled(scope, subscribed.promise)
    } catch (error) {
      await subscription.reader.return()
      throw error
    }
    return subscription.reader
  }

  async #send(...args: ArgumentsOf<typeof PUBLISH>): Promise<void> {
    await this.#scope.run(async () => await ask(this.#gateway, PUBLISH, ...args))
  }
}
