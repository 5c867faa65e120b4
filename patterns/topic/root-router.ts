import { missingRoots } from '../../discovery/core/leases/missing-roots.ts'
import { type ActorRecord, isRoot } from '../../discovery/records/record.ts'
import { areaLog, SLOW_CODE } from '../../node/actor/log.ts'
import { warnRarely } from '../../node/actor/warn-rarely.ts'
import { GreenroomError, LimitExceeded } from '../../node/errors/errors.ts'
import { type CancelScope, currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Right } from '../../rpc/access/rights.ts'
import { shellQuote } from '../../node/system/shell-quote.ts'
import { setNewest } from '../../node/async/bounded.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import type { Batch } from './batch.ts'
import { type Deliver, Inbound } from './inbound.ts'
import {
  type FlushReport,
  type Interest,
  type Publication,
  readDeliveries,
  readInterests,
  type Receipt,
} from './messages.ts'
import { MissingRoutes } from './missing-routes.ts'
import { MAX_TOPICS_PER_PEER, Outbound } from './outbound.ts'
import { Peer } from './peer.ts'
import { Refusals } from './refusals.ts'
import { RootDirectory } from './root-directory.ts'
import type { Router } from './router.ts'
import { PublishedTopics } from './published-topics.ts'
import { TopicGossip } from './topic-gossip.ts'
import { mayPublish } from './topic-hashes.ts'
import { WaitingSubscribers } from './waiting-subscribers.ts'
import { grantsOfActor } from '../../features/grants/lazy-grants.ts'

/** The period in which a child must confirm `TOPIC_PACE_BYTES`. @limit Internal */
const TOPIC_CHILD_PACE_MS = 500
/** The period in which a root must confirm `TOPIC_PACE_BYTES`. @limit Internal */
// It is longer, because that root may itself be waiting for a child.
const TOPIC_ROOT_PACE_MS = 1_500
/** How long `flush()` waits for the children in its own tree. @limit Internal */
// Their root keeps the messages anyway.
const TOPIC_CHILD_STALL_MS = 1_000
/** After this long without a root's answer, `flush()` waits only if the mesh takes that root for alive. @limit Internal */
const TOPIC_ROOT_STALL_MS = 3_000
/** Publishers whose next `flush()` fails for a refusal. Beyond that, the oldest is forgotten. @limit Internal */
const MAX_REFUSED_PUBLISHERS = 10_000

/** Routes the topics of a whole tree: to and from other roots, and down to the descendants that subscribe. */
export class RootRouter implements Router {
  readonly inbound: Inbound
  readonly #refusals: Refusals
  readonly #directory: RootDirectory
  readonly #published: PublishedTopics
  readonly #routes: MissingRoutes
  readonly #waiting: WaitingSubscribers
  readonly #toRoots: Outbound
  readonly #toChildren: Outbound
  readonly #deliverInTree: (topic: string, item: Batch | number, publisher?: string) => void
  readonly #runtime: ActorRuntime
  /** The roots that were missing at the last flush. */
  #missing: string | undefined
  /** By publisher, the last refusal that no flush has thrown yet. */
  readonly #notGranted = new Map<string | undefined, { readonly by: string; readonly topic: string }>()
  readonly #rootInterests: InterestFilter
  /** For children that do not have the tree key, such as hosted actors. */
  readonly #childInterests: InterestFilter

  constructor(runtime: ActorRuntime, scope: CancelScope, deliver: Deliver) {
    const { discovery, network, self } = runtime
    const grants = grantsOfActor(runtime)
    this.#runtime = runtime
    this.#refusals = new Refusals(runtime, scope)
    const maySubscribe = (peerId: string, topic: string): boolean => this.#allows(peerId, `subscribe ${topic}`)
    this.#rootInterests = new InterestFilter(maySubscribe, (...args) => this.#toRoots.update(...args))
    this.#childInterests = new InterestFilter(maySubscribe, (...args) => this.#toChildren.update(...args))
    grants.onChange.push(
      () => this.#rootInterests.review(),
      () => this.#childInterests.review(),
    )
    grants.onShow.push(() => this.#directory.callAll())
    this.#routes = new MissingRoutes(runtime, scope, (peerId) => this.#isStalled(peerId))
    this.#waiting = new WaitingSubscribers(discovery)
    const connect = (peerId: string): Peer => new Peer(runtime, scope, peerId, (id) => this.#routes.watch(id))
    const gossip = new TopicGossip(
      network.gossip!,
      self.id,
      () => discovery.state.liveness.rings.others + 1,
      (topic, message) => this.inbound.receiveGossip(topic, message),
    )
    scope.onCancel(() => gossip.close())
    this.#deliverInTree = (topic, item, publisher) => {
      deliver(topic, item)
      this.#toChildren.send(topic, item, publisher)
    }
    this.inbound = new Inbound(
      this.#deliverInTree,
      async (topic, id) => {
        // Any member can read and forge gossip.
        if (!grants.isRequired) gossip.join(topic)
        return await this.#directory.announce(topic, id)
      },
      (topic, id) => {
        gossip.leave(topic)
        this.#directory.withdraw(topic, id)
      },
    )
    this.#directory = new RootDirectory(discovery, this.inbound, connect, (peerId, interests) => {
      this.#waiting.heardFrom(peerId)
      if (grants.isRequired) this.#rootInterests.update(peerId, interests)
      else this.#toRoots.update(peerId, interests)
      if (interests.length > 0) network.introduce(peerId)
    })
    this.#published = new PublishedTopics(runtime, scope, async (peerId) => {
      this.#waiting.expect(peerId)
      await this.#directory.askInterests(peerId)
    })
    this.#toRoots = new Outbound({
      paceMs: TOPIC_ROOT_PACE_MS,
      stallMs: TOPIC_ROOT_STALL_MS,
      hasLatePeers: true,
      connect,
      kept: this.#published.kept,
      onNotGranted: ({ name }, topic, { publisher }) =>
        setNewest(this.#notGranted, publisher, { by: name, topic }, MAX_REFUSED_PUBLISHERS),
      // Its interests went with the link. Only a new greeting brings them back.
      onClose: (peerId) => this.#directory.forget(peerId),
      gossip: (...args) => !grants.isRequired && gossip.publish(...args),
    })
    this.#toChildren = new Outbound({
      paceMs: TOPIC_CHILD_PACE_MS,
      stallMs: TOPIC_CHILD_STALL_MS,
      hasLatePeers: false,
      connect: (peerId) => new Peer(runtime, scope, peerId),
      onSubscribe: (topic) => this.inbound.acquire(topic),
      onUnsubscribe: (topic) => this.inbound.release(topic),
    })
    this.#followMembers(runtime, scope)
  }

  get unconfirmed(): number {
    return Math.max(this.#toRoots.unconfirmed, this.#published.kept.messages)
  }

  async publish(publications: readonly Publication[], publisher: string): Promise<void> {
    for (const [topic, batch] of publications) {
      this.#published.add(topic)
      this.#waiting.addPublication(publisher, topic)
      this.#toRoots.send(topic, batch, publisher)
      this.#deliverInTree(topic, batch, publisher)
    }
    const topics = publications.map(([topic]) => topic)
    if (this.#published.kept.isFull) await this.#published.announced()
    for (const link of [...this.#toRoots.congested(topics), ...this.#toChildren.congested(topics)]) await link.room()
  }

  windowOf(topic: string): number {
    return Math.min(this.#toRoots.windowOf(topic), this.#toChildren.windowOf(topic))
  }

  async flush(publisher?: string): Promise<FlushReport> {
    const announced = this.#published.announced()
    const [{ missing, unconfirmed }] = await Promise.all([
      announced.then(async () => await this.#flushToRoots(publisher)),
      waitAtMost(TOPIC_CHILD_STALL_MS, this.#toChildren.flush(publisher)),
    ])
    this.#warnOfMissingRoots()
    this.#throwIfNotGranted(publisher)
    const [first, ...others] = missing
    if (first === undefined) return { unconfirmed, unasked: await announced }
    const more = others.length > 0 ? `, nor ${others.length} more` : ''
    throw new GreenroomError(
      'NOT_DELIVERED',
      `topic messages have not reached a subscriber${more}: ${this.#routes.explain(first)}`,
    )
  }

  /** Waits for the other roots when this one is about to end. They count as lost what does not reach them in time. */
  async flushAtExit(): Promise<void> {
    this.#toRoots.sendEnds()
    if (this.#published.kept.messages > 0) {
      await this.#published.announced()
      // Those are for the subscribers that were found meanwhile.
      this.#toRoots.sendEnds()
    }
    // Each missing route is logged.
    await this.#flushToRoots()
  }

  explainMissingPublishers(topic: string): string[] {
    const missing = this.#directory.publishersOf(topic).filter((peerId) => this.#routes.has(peerId))
    return missing.map((peerId) => this.#routes.explain(peerId))
  }

  async onInterest(peer: string, role: unknown, received: unknown): Promise<readonly Interest[]> {
    const interests = readInterests(received)
    if (role === 'child') {
      if (this.#runtime.rpc.isSameTree(peer)) this.#toChildren.update(peer, interests)
      else this.#childInterests.update(peer, interests)
      await untilCancelled(currentScope(), Promise.all(interests.map(([topic]) => this.inbound.announced(topic))))
    } else this.#directory.receive(peer, interests)
    if (role !== 'greeting') return []
    // The peer may publish as soon as it has this reply. If it cannot be reached, the announcer keeps trying.
    const { rpc } = this.#runtime
    if (grantsOfActor(this.#runtime).loaded?.holdsAny === true)
      await rpc
        .portal({ name: peer, id: peer, addresses: [] })
        .ping()
        .catch(() => {})
    return this.#directory.interestsFor(peer)
  }

  async onPublisher(peer: string): Promise<boolean> {
    return await this.#directory.answerPublisher(peer)
  }

  async onDeliver(peer: string, received: unknown): Promise<Receipt[]> {
    const deliveries = readDeliveries(received)
    const refused: number[] = []
    const positions = deliveries.map((delivery, index) => {
      if (this.#mayPublish(peer, delivery[0])) return this.inbound.receive(peer, delivery)
      refused.push(index)
      // Refused messages are confirmed, or the sender would repeat them.
      return delivery[5]
    })
    // A late reply slows a flood to the pace of the children, unless they are slow.
    const congested = this.#toChildren.congested(deliveries.map(([topic]) => topic))
    if (congested.length > 0) await waitAtMost(TOPIC_CHILD_PACE_MS, Promise.all(congested.map((link) => link.room())))
    return positions.concat(refused)
  }

  onRefused(peer: string, right: unknown, message: unknown): void {
    this.#refusals.receive(peer, right, message)
  }

  /** Waits until each root has the messages, may be dead, or has no route. */
  async #flushToRoots(publisher?: string): Promise<{ missing: string[]; unconfirmed: number }> {
    const missing = new Set<string>()
    const check = async (peerId: string): Promise<void> => {
      if (await this.#routes.isMissing(peerId)) missing.add(peerId)
    }
    const [unconfirmed] = await Promise.all([
      this.#toRoots.flush(publisher, check),
      ...this.#waiting.of(publisher).map(check),
    ])
    const silent = unconfirmed.filter((peer) => !missing.has(peer.id) && !peer.hasLeft)
    for (const { name } of silent) this.#warnOfSilence(name)
    // Meanwhile a root may have ended its subscription, or have said which topics it awaits.
    const lacking = new Set([...this.#toRoots.behind(publisher), ...this.#waiting.of(publisher)])
    return { missing: [...missing.intersection(lacking)], unconfirmed: silent.length }
  }

  #throwIfNotGranted(publisher: string | undefined): void {
    const refusal = this.#notGranted.get(publisher)
    if (refusal === undefined) return
    this.#notGranted.delete(publisher)
    const command = `greenroom grant ${this.#runtime.self.id} ${shellQuote(`publish ${refusal.topic}`)}`
    const what = `${refusal.by} has refused messages of topic '${refusal.topic}'`
    throw new GreenroomError('NOT_DELIVERED', `${what}: ask its operator to run: ${command}`)
  }

  /** A flush knows nothing of the subscribers among roots that are missing. It says so once for each such time. */
  #warnOfMissingRoots(): void {
    const { discovery, self } = this.#runtime
    const missing = missingRoots(discovery.state, discovery.now())
    if (missing !== undefined && missing !== this.#missing)
      warnRarely(this, 'actor', `a flush may have left out subscribers, because ${self.name} ${missing}`)
    this.#missing = missing
  }

  #warnOfSilence(name: string): void {
    const what = `${name} has not confirmed topic messages from ${this.#runtime.self.name}`
    warnRarely(this, 'actor', `${what}: check whether it is frozen, dead or cut off ${SLOW_CODE}`)
  }

  /** Whether a subscriber's root has left messages, or the question for its interests, unanswered. */
  #isStalled(peerId: string): boolean {
    return (
      this.#toRoots.isStalled(peerId) || (this.#directory.hasOpenCall(peerId) && this.#waiting.of().includes(peerId))
    )
  }

  #mayPublish(peer: string, topic: string): boolean {
    return !grantsOfActor(this.#runtime).isRequired || this.#allows(peer, `publish ${topic}`)
  }

  #allows(peer: string, right: Right): boolean {
    const refusal = grantsOfActor(this.#runtime).check(peer, right)
    if (refusal !== undefined) this.#refusals.send(peer, refusal)
    return refusal === undefined
  }

  /** Only the publisher knew how many messages it had queued, so this loss has no count. */
  #warnOfLoss({ name, peerId }: ActorRecord): void {
    const [first, ...others] = this.inbound.topicsFrom(peerId)
    if (first === undefined) return
    const topics = `topic '${first}'${others.length > 0 ? ` and ${others.length} more` : ''}`
    areaLog('actor').warn(`${name} has died or is cut off: its last messages on ${topics} may be lost`)
  }

  /** A publisher that has left without a route can never say how many messages it has sent. */
  #reportUndelivered(publisher: ActorRecord): void {
    if (!this.#routes.has(publisher.peerId)) return
    for (const [topic] of this.inbound.interests())
      if (mayPublish(publisher, topic)) this.#deliverInTree(topic, Infinity)
  }

  #noteAwaits(record: ActorRecord): void {
    if (record.peerId === this.#runtime.self.id) return
    this.#waiting.update(record)
    if (record.adverts?.awaits !== undefined) this.#directory.greetWaiting(record, this.#published.topics)
  }

  #followMembers({ discovery, network }: ActorRuntime, scope: CancelScope): void {
    const { registry } = discovery.state
    const forget = (peerId: string, mayReturn: boolean): void => {
      this.#directory.forget(peerId)
      this.#published.forget(peerId)
      this.#routes.forget(peerId)
      this.#waiting.forget(peerId)
      this.#refusals.forget(peerId)
      this.#rootInterests.forget(peerId)
      this.#childInterests.forget(peerId)
      this.#toRoots.forget(peerId, mayReturn)
      this.#toChildren.forget(peerId, false)
      // A root that has announced its leave may still be sending.
      if (!network.isConnected(peerId)) this.inbound.senderGone(peerId)
    }
    const stopEvents = discovery.onEvent((event) => {
      if (event.type === 'down' && event.why !== 'left') this.#warnOfLoss(event.record)
      if (event.type === 'down' && event.why === 'left') this.#reportUndelivered(event.record)
      if ((event.type === 'up' || event.type === 'updated') && isRoot(event.record)) this.#noteAwaits(event.record)
      if (event.type === 'down') forget(event.record.peerId, event.why !== 'left')
      else if (event.type === 'up' && isRoot(event.record)) this.#directory.meet(event.record)
      else if (event.type === 'updated' && isRoot(event.record)) this.#directory.update(event.previous, event.record)
    })
    const stopDisconnects = network.onDisconnect((peerId) => {
      if (registry.get(peerId) === undefined) forget(peerId, true)
    })
    scope.onCancel(stopEvents)
    scope.onCancel(stopDisconnects)
    for (const root of registry.roots()) {
      this.#noteAwaits(root)
      this.#directory.meet(root)
    }
  }
}

/** Holds back the interests of peers without the right to subscribe, so that a later grant or its end takes effect. */
class InterestFilter {
  readonly #allows: (peerId: string, topic: string) => boolean
  readonly #apply: (peerId: string, interests: readonly Interest[]) => void
  readonly #peers = new Map<string, Map<string, { readonly id: number; isAllowed: boolean }>>()

  constructor(
    allows: (peerId: string, topic: string) => boolean,
    apply: (peerId: string, interests: readonly Interest[]) => void,
  ) {
    this.#allows = allows
    this.#apply = apply
  }

  update(peerId: string, interests: readonly Interest[]): void {
    const wanted = this.#peers.getOrInsertComputed(peerId, () => new Map())
    for (const [topic, id, ageMs] of interests) {
      if (id < (wanted.get(topic)?.id ?? 0)) continue
      if (ageMs !== null && !wanted.has(topic) && wanted.size >= MAX_TOPICS_PER_PEER)
        throw new LimitExceeded('MAX_TOPICS_PER_PEER', `one peer already wants ${wanted.size} topics`)
      const isAllowed = ageMs !== null && this.#allows(peerId, topic)
      if (ageMs === null) wanted.delete(topic)
      else wanted.set(topic, { id, isAllowed })
      this.#apply(peerId, [[topic, id, isAllowed ? ageMs : null]])
    }
  }

  review(): void {
    for (const [peerId, wanted] of this.#peers)
      for (const [topic, interest] of wanted) {
        if (this.#allows(peerId, topic) === interest.isAllowed) continue
        interest.isAllowed = !interest.isAllowed
        this.#apply(peerId, [[topic, interest.id, interest.isAllowed ? 0 : null]])
      }
  }

  forget(peerId: string): void {
    this.#peers.delete(peerId)
  }
}
