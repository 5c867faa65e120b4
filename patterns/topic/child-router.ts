import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { Announcer } from './announcer.ts'
import { flushAtRoot } from './flush-at-root.ts'
import { type Deliver, Inbound } from './inbound.ts'
import { type Publication, readDeliveries, type Receipt } from './messages.ts'
import { Peer } from './peer.ts'
import { Refusals } from './refusals.ts'
import type { Router } from './router.ts'
import { PUBLISH, TOPIC_INTEREST } from './builtins.ts'

/** Publishes and subscribes through the tree's root. It skips the actors in between, which may be busy. */
export class ChildRouter implements Router {
  readonly unconfirmed = 0
  readonly #root: Peer
  readonly inbound: Inbound
  readonly #refusals: Refusals
  #flushing: Promise<unknown> = Promise.resolve()
  #nextFlush: Promise<unknown> | undefined

  constructor(runtime: ActorRuntime, scope: CancelScope, deliver: Deliver) {
    this.#root = new Peer(runtime, scope, runtime.root)
    this.#refusals = new Refusals(runtime, scope)
    this.inbound = new Inbound(
      deliver,
      async (topic, id) => {
        announcer.change(topic, id)
        await announcer.confirmed()
        return []
      },
      (topic, id) => announcer.withdraw(topic, id),
    )
    const announcer: Announcer = new Announcer(this.#root, this.inbound, (interests) =>
      this.#root.ask(TOPIC_INTEREST, 'child', interests),
    )
  }

  async publish(publications: readonly Publication[]): Promise<void> {
    await this.#root.ask(PUBLISH, publications)
  }

  /** Concurrent flushes share a call, because a peer may make only a few built-in calls at a time. */
  async flush(): Promise<void> {
    this.#nextFlush ??= this.#flushing.then(() => {
      this.#nextFlush = undefined
      const call = this.#root.ask(PUBLISH, [], true)
      this.#flushing = call.catch(() => {})
      return call
    })
    await flushAtRoot(this.#nextFlush)
  }

  async onInterest(): Promise<null> {
    return null
  }

  onRefused(peer: string, right: unknown, message: unknown): void {
    if (peer === this.#root.id) this.#refusals.receive(peer, right, message)
  }

  async onDeliver(peer: string, deliveries: unknown): Promise<Receipt[]> {
    const isRoot = peer === this.#root.id
    return readDeliveries(deliveries).map((delivery) => (isRoot ? this.inbound.receive(peer, delivery) : null))
  }
}
