import { isDeepStrictEqual } from 'node:util'
import type { Adverts } from '../../discovery/records/adverts.ts'
import type { ActorRecord } from '../../discovery/records/record.ts'
import type { Discovery } from '../../discovery/shell/discovery.ts'
import { warnOfSlowness } from '../../node/actor/log.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { DeadlineExceeded } from '../../node/errors/errors.ts'
import { isStopping } from '../../rpc/caller/refusals.ts'
import { Announcer } from './announcer.ts'
import { IdleKeys } from './idle-keys.ts'
import type { Inbound } from './inbound.ts'
import { type Interest, readInterests } from './messages.ts'
import type { Peer } from './peer.ts'
import { TOPIC_INTEREST } from './builtins.ts'
import { hashesOf, listsTopic, mayPublish } from './topic-hashes.ts'

/**
 * How long `subscribe()` waits for a publisher's root that does not answer. On a new topic, `flush()` and a fast
 * publisher wait as long for a silent root.
 * @limit Internal
 */
export const TOPIC_ANNOUNCE_MS = 5_000
/** Milliseconds in which a subscriber may reach a new publisher, before that one dials the subscriber. */
const SUBSCRIBER_HEAD_START_MS = 2_000
/**
 * After these two parts of `TOPIC_ANNOUNCE_MS`, the subscriber advertises `awaits`, unless the second has shown that the
 * publisher is only busy. Gossip has the rest to bring it to the publisher.
 */
const AWAITS_AFTER_MS = 2_000
const BUSY_CHECK_MS = 1_000
/** Milliseconds for which changes of the advert `awaits` are collected. */
const AWAITS_BATCH_MS = 50

interface Root {
  readonly announcer: Announcer
  /** Whether the next call has to exchange all interests. */
  needsGreeting: boolean
  /** Whether it has called or answered as a root that uses topics. */
  usesTopics: boolean
  /** Whether it has sent any interest. */
  hasSubscribed: boolean
  /** Whether a wait for it has failed since its last answer. */
  isSilent: boolean
  /** Whether a wait for it has lasted `AWAITS_AFTER_MS` or failed, since its last answer. */
  isLate?: boolean
  /** Whether its topics are listed in `awaits`, because it is late and not merely busy. */
  isAwaited?: boolean
}

/**
 * The roots with which this one exchanges interests: the publishers of the topics that it wants, and the subscribers
 * of those that it publishes.
 *
 * Each is told only of the topics that it publishes, so that a subscription dials no other root.
 */
export class RootDirectory {
  readonly #discovery: Discovery
  readonly #inbound: Inbound
  readonly #connect: (peerId: string) => Peer
  readonly #onInterests: (peerId: string, interests: readonly Interest[]) => void
  readonly #roots = new Map<string, Root>()
  /** Roots whose interests were dropped. One that was only cut off does not know that it has to repeat them. */
  readonly #forgotten = new IdleKeys(() => {})
  #awaits: Adverts['awaits']
  #isAwaitsDue = false

  constructor(
    discovery: Discovery,
    inbound: Inbound,
    connect: (peerId: string) => Peer,
    onInterests: (peerId: string, interests: readonly Interest[]) => void,
  ) {
    this.#discovery = discovery
    this.#inbound = inbound
    this.#connect = connect
    this.#onInterests = onInterests
  }

  /** Greets a root that has appeared, if there may be something to exchange. */
  meet({ peerId }: ActorRecord): void {
    if (peerId === this.#discovery.self.id) return
    if (this.interestsFor(peerId).length > 0) void this.#confirmed([this.#open(peerId)])
    else if (this.#forgotten.has(peerId)) this.#open(peerId)
  }

  /** Tells a root of the wanted topics that it has begun to publish. */
  update(previous: ActorRecord, record: ActorRecord): void {
    if (record.peerId === this.#discovery.self.id || !publishesOthers(previous, record)) return
    const added = this.interestsFor(record.peerId).filter(([topic]) => !mayPublish(previous, topic))
    if (added.length === 0) return
    const root = this.#open(record.peerId)
    for (const [topic, id] of added) root.announcer.change(topic, id)
    void this.#confirmed([root])
  }

  /** Greets a root that awaits one of this tree's topics. This root may be able to dial it, though it cannot dial this one. */
  greetWaiting({ peerId, adverts }: ActorRecord, topics: ReadonlySet<string> | 'all'): void {
    const awaits = adverts?.awaits
    if (awaits === undefined) return
    if (topics === 'all' || topics.values().some((topic) => listsTopic(awaits, topic)))
      this.#open(peerId).announcer.send()
  }

  hasOpenCall(peerId: string): boolean {
    return this.#roots.get(peerId)?.announcer.hasOpenCall === true
  }

  /** This root's interests in the topics that another publishes. */
  interestsFor(peerId: string): Interest[] {
    const record = this.#discovery.state.registry.get(peerId)
    const publishes = record?.adverts?.publishes ?? true
    if (publishes !== true && publishes.length === 0) return []
    return this.#inbound.interests().filter(([topic]) => mayPublish(record, topic))
  }

  /** Returns whether this root wants any of a publisher's topics, once it has tried to say which. */
  async answerPublisher(peerId: string): Promise<boolean> {
    // The publisher asks for the interests itself, also after a failure. Waiting only saves it a second connection.
    const confirmed = this.#roots.get(peerId)?.announcer.confirmed()
    await waitAtMost(SUBSCRIBER_HEAD_START_MS, confirmed).catch(() => {})
    return this.interestsFor(peerId).length > 0
  }

  /** Exchanges all interests with a root. @throws DeadlineExceeded, or the error of the call */
  async askInterests(peerId: string): Promise<void> {
    const root = this.#open(peerId)
    root.needsGreeting = true
    root.announcer.send()
    const confirmed = root.announcer.confirmed().then(() => true)
    if ((await waitAtMost(TOPIC_ANNOUNCE_MS, confirmed)) !== true) throw new DeadlineExceeded(TOPIC_ANNOUNCE_MS)
  }

  /** Records the topics that a root subscribes to. */
  receive(peerId: string, interests: readonly Interest[]): void {
    const root = this.#open(peerId)
    root.usesTopics = true
    if (interests.length > 0) root.hasSubscribed = true
    this.#onInterests(peerId, interests)
  }

  /** Makes a call to each root, so that it has a lane on which it sees this root's grants. */
  callAll(): void {
    for (const { announcer } of this.#roots.values()) announcer.send()
  }

  forget(peerId: string): void {
    this.#roots.get(peerId)?.announcer.peer.close()
  }

  /** Tells a topic's publishers of an interest. Returns those that have not confirmed it. */
  async announce(topic: string, id: number): Promise<string[]> {
    const roots = this.publishersOf(topic).map((peerId) => this.#open(peerId))
    for (const { announcer } of roots) announcer.change(topic, id)
    const skipped = roots.filter(({ isSilent }) => isSilent)
    await this.#confirmed(roots)
    const failed = roots.filter(
      ({ isSilent, usesTopics, announcer }) => isSilent || (usesTopics && announcer.peer.isClosed),
    )
    return [...skipped, ...failed].map(({ announcer }) => announcer.peer.id)
  }

  withdraw(topic: string, id: number): void {
    for (const peerId of this.publishersOf(topic)) this.#roots.get(peerId)?.announcer.withdraw(topic, id)
    if (this.#awaits !== undefined) this.#updateAwaits()
  }

  /** Includes the roots that have greeted this one, and whose record has not arrived yet. */
  publishersOf(topic: string): string[] {
    const { registry } = this.#discovery.state
    const known = this.#roots.keys().filter((peerId) => mayPublish(registry.get(peerId), topic))
    const advertised = registry.roots().filter((root) => mayPublish(root, topic))
    const all = new Set([...known, ...advertised.map(({ peerId }) => peerId)])
    all.delete(this.#discovery.self.id)
    return [...all]
  }

  /** Greets a root, unless that has begun already. */
  #open(peerId: string): Root {
    const known = this.#roots.get(peerId)
    if (known !== undefined) return known
    const peer = this.#connect(peerId)
    const announcer = new Announcer(peer, this.#inbound, async (changes) => await this.#send(root, changes))
    const root: Root = { announcer, needsGreeting: true, usesTopics: false, hasSubscribed: false, isSilent: false }
    this.#roots.set(peerId, root)
    this.#forgotten.delete(peerId)
    peer.onClose(() => {
      this.#roots.delete(peerId)
      if (root.isAwaited === true) this.#updateAwaits()
      if (root.hasSubscribed) this.#forgotten.add(peerId)
    })
    announcer.send()
    return root
  }

  /** A root that does not confirm in time is skipped until it answers again. */
  async #confirmed(roots: readonly Root[]): Promise<void> {
    const waiting = new Set(roots.filter(({ isSilent }) => !isSilent))
    if (waiting.size < roots.length) this.#updateAwaits()
    if (waiting.size === 0) return
    const confirmations = Array.from(waiting, async (root) => {
      await root.announcer.confirmed()
      waiting.delete(root)
    })
    const settled = Promise.allSettled(confirmations)
    await waitAtMost(AWAITS_AFTER_MS, settled)
    for (const root of waiting) void this.#advertiseWait(root)
    await waitAtMost(TOPIC_ANNOUNCE_MS - AWAITS_AFTER_MS, settled)
    for (const root of waiting) {
      const { peer } = root.announcer
      if (!root.isSilent && !peer.isClosed)
        warnOfSlowness(
          'actor',
          `${peer.name} does not answer: topic messages to and from its tree may be lost until it does`,
        )
      root.isSilent = true
    }
  }

  /** A busy publisher needs no advert. A new record from each of its subscribers would slow the whole mesh. */
  async #advertiseWait(root: Root): Promise<void> {
    root.isLate = true
    const isBusy = root.isAwaited !== true && (await root.announcer.peer.isBusy(BUSY_CHECK_MS))
    if (isBusy || !root.isLate) return
    root.isAwaited = true
    this.#updateAwaits()
  }

  /** Lists the wanted topics of silent publishers in this root's record, which reaches them without a route. */
  #updateAwaits(): void {
    if (this.#isAwaitsDue) return
    this.#isAwaitsDue = true
    setTimeout(() => {
      this.#isAwaitsDue = false
      const silent = this.#roots.entries().filter(([, { isAwaited }]) => isAwaited)
      const topics = new Set(silent.flatMap(([peerId]) => this.interestsFor(peerId)).map(([topic]) => topic))
      const awaits = topics.size === 0 ? undefined : hashesOf(topics)
      if (this.#discovery.life.cancelled || isDeepStrictEqual(awaits, this.#awaits)) return
      this.#awaits = awaits
      this.#discovery.advertise({ awaits })
    }, AWAITS_BATCH_MS).unref()
  }

  async #send(root: Root, changes: readonly Interest[]): Promise<void> {
    if (!root.needsGreeting) {
      await this.#call(root, 'root', changes)
      return
    }
    // It is cleared before the call, so that a greeting that is asked for meanwhile follows this one.
    root.needsGreeting = false
    let isAnswered = false
    try {
      isAnswered = await this.#call(root, 'greeting', [...changes, ...this.interestsFor(root.announcer.peer.id)])
    } finally {
      if (!isAnswered) root.needsGreeting = true
    }
  }

  /** Returns whether the root answered as one that uses topics. */
  async #call(root: Root, role: 'greeting' | 'root', interests: readonly Interest[]): Promise<boolean> {
    const { peer } = root.announcer
    const reply = await peer.ask(TOPIC_INTEREST, role, interests).catch((error: unknown) => {
      if (!peer.isMember || isStopping(error)) peer.close()
      // The route may have gone meanwhile.
      else if (root.isLate === true) void this.#advertiseWait(root)
      throw error
    })
    if (root.isAwaited === true) this.#updateAwaits()
    root.isAwaited = false
    root.isLate = false
    root.isSilent = false
    if (reply !== null && !peer.isClosed) this.receive(peer.id, readInterests(reply))
    // Its own greeting may have overtaken this reply.
    else if (!root.usesTopics) peer.close()
    return reply !== null
  }
}

function publishesOthers({ adverts: before }: ActorRecord, { adverts: now }: ActorRecord): boolean {
  if (before === undefined || now === undefined || before.publishes === true) return false
  return now.publishes === true || Buffer.compare(before.publishes, now.publishes) !== 0
}
