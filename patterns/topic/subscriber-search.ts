import type { SignedRecord } from '../../discovery/records/record.ts'
import { askWithin } from '../../nursery/inspect/ask-all.ts'
import { Semaphore } from '../../node/async/semaphore.ts'
import { MAX_WAITERS } from '../../node/async/wait-queue.ts'
import { DeadlineExceeded, LimitExceeded } from '../../node/errors/errors.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { isStopping } from '../../rpc/caller/refusals.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { neighbourRoots } from './answer-publisher.ts'
import { MAX_TOPIC_ROUTE, TOPIC_PUBLISHER } from './builtins.ts'
import { type PublisherAnswer, readPublisherAnswer } from './messages.ts'
import { TOPIC_ANNOUNCE_MS } from './root-directory.ts'

/** Roots that one search asks at a time. @limit Internal */
const MAX_ROOTS_ASKED = 32
/** Roots that one search calls although they are not in the registry yet. @limit Internal */
const MAX_UNREGISTERED_ROOTS = 256

/**
 * Takes a publisher's record to every other root, and fetches the interests of those that subscribe.
 *
 * Each root names its neighbours, which are then called through it. So the search uses the connections that discovery
 * keeps anyway, and also finds a root that has joined too recently to be in this one's registry. A root that cannot be
 * reached in that way is called directly.
 */
export class SubscriberSearch {
  readonly #runtime: ActorRuntime
  readonly #record: SignedRecord
  readonly #askInterests: (peerId: string) => Promise<void>
  readonly #seen = new Set<string>()
  readonly #failures = new Map<string, unknown>()
  readonly #slots = new Semaphore(MAX_ROOTS_ASKED, MAX_WAITERS, tooManyRoots)
  #unregistered = 0

  constructor(runtime: ActorRuntime, askInterests: (peerId: string) => Promise<void>) {
    this.#runtime = runtime
    this.#record = runtime.discovery.state.own!.signed
    this.#askInterests = askInterests
    this.#seen.add(runtime.self.id)
  }

  /** Returns the error of each root that has not answered. Never rejects. */
  async run(): Promise<ReadonlyMap<string, unknown>> {
    const { discovery } = this.#runtime
    await this.#visitAll(neighbourRoots(discovery), [])
    const registered = Array.from(discovery.state.registry.roots(), ({ peerId }) => peerId)
    await this.#visitAll(registered, [])
    return this.#failures
  }

  /** @param via the roots through which these are reached */
  async #visitAll(roots: readonly string[], via: readonly string[]): Promise<void> {
    const unseen = roots.filter((id) => this.#take(id))
    await Promise.all(unseen.map(async (id) => await this.#visit(id, via.length > MAX_TOPIC_ROUTE ? [] : via)))
  }

  /** Returns true once for each root that has to be asked. */
  #take(peerId: string): boolean {
    if (this.#seen.has(peerId)) return false
    const record = this.#runtime.discovery.state.registry.get(peerId)
    if (record === undefined) this.#unregistered += 1
    if (record === undefined && this.#unregistered > MAX_UNREGISTERED_ROOTS) return false
    this.#seen.add(peerId)
    return true
  }

  async #visit(peerId: string, via: readonly string[]): Promise<void> {
    const route = [...via, peerId]
    try {
      const [subscribes, neighbours] = await this.#call(route)
      await Promise.all([this.#visitAll(neighbours, route), subscribes && this.#fetchInterests(peerId)])
    } catch (error) {
      if (currentScope().cancelled) return
      // After a timeout the mesh may be overloaded, which more dials would make worse. Gossip still brings the record.
      if (via.length > 0 && !(error instanceof DeadlineExceeded)) await this.#visit(peerId, [])
      else if (!isStopping(error)) this.#failures.set(peerId, error)
    }
  }

  async #fetchInterests(peerId: string): Promise<void> {
    await this.#askInterests(peerId).catch((error: unknown) => this.#failures.set(peerId, error))
  }

  async #call([first, ...rest]: readonly string[]): Promise<PublisherAnswer> {
    const { rpc, self } = this.#runtime
    const portal = rpc.portal({ name: first!, id: first!, addresses: [] })
    const { bytes, signature } = this.#record
    await this.#slots.acquire(currentScope())
    try {
      const call = async (): Promise<unknown> => await ask(portal, TOPIC_PUBLISHER, self.id, { bytes, signature }, rest)
      return readPublisherAnswer(await askWithin(TOPIC_ANNOUNCE_MS, call))
    } finally {
      this.#slots.release()
    }
  }
}

function tooManyRoots(): LimitExceeded {
  return new LimitExceeded('MAX_WAITERS', `${MAX_WAITERS} roots wait to be told of a new topic`)
}
