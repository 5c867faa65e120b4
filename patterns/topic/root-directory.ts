import { areaLog } from '../../node/actor/log.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { isStopping } from '../../rpc/caller/refusals.ts'
import { Announcer } from './announcer.ts'
import type { Inbound } from './inbound.ts'
import { type Interest, readInterests } from './messages.ts'
import { lacksTopics, type Peer } from './peer.ts'
import { TOPIC_INTEREST } from './builtins.ts'

/** Wait of `subscribe()`, and of a tree's first `publish()`, for a silent root. @limit Topics */
const TOPIC_ANNOUNCE_MS = 5_000

interface Root {
  readonly announcer: Announcer
  /** Whether it has called or answered as a root that uses topics. */
  usesTopics: boolean
  /** Whether a wait for it has failed since its last answer. */
  isSilent: boolean
}

/**
 * The other roots that use topics, which are told of every change in this root's interests.
 *
 * A root greets all others when it starts to use topics, and each one that appears later. So of any two roots that use
 * topics, at least one greets the other.
 */
export class RootDirectory {
  readonly #inbound: Inbound
  readonly #connect: (peerId: string) => Peer
  readonly #onInterests: (peerId: string, interests: readonly Interest[]) => void
  readonly #roots = new Map<string, Root>()

  constructor(
    inbound: Inbound,
    connect: (peerId: string) => Peer,
    onInterests: (peerId: string, interests: readonly Interest[]) => void,
  ) {
    this.#inbound = inbound
    this.#connect = connect
    this.#onInterests = onInterests
  }

  /** Exchanges all interests with a root, unless that has begun already. */
  greet(peerId: string): Root {
    const known = this.#roots.get(peerId)
    if (known !== undefined) return known
    const peer = this.#connect(peerId)
    let role: 'greeting' | 'root' = 'greeting'
    const announcer = new Announcer(peer, this.#inbound, async (changes) => {
      const interests = role === 'greeting' ? [...changes, ...this.#inbound.interests()] : changes
      if (await this.#call(root, role, interests)) role = 'root'
    })
    const root: Root = { announcer, usesTopics: false, isSilent: false }
    this.#roots.set(peerId, root)
    peer.onClose(() => this.#roots.delete(peerId))
    announcer.send()
    return root
  }

  /** Records the topics that a root subscribes to. */
  receive(peerId: string, interests: readonly Interest[]): void {
    this.greet(peerId).usesTopics = true
    this.#onInterests(peerId, interests)
  }

  /** Makes a call to each root, so that it has a lane on which it sees this root's grants. */
  callAll(): void {
    for (const { announcer } of this.#roots.values()) announcer.send()
  }

  forget(peerId: string): void {
    this.#roots.get(peerId)?.announcer.peer.close()
  }

  /** Returns the roots that have not confirmed it. */
  async announce(topic: string, id: number): Promise<string[]> {
    for (const { announcer } of this.#roots.values()) announcer.change(topic, id)
    const roots = [...this.#roots.values()]
    const skipped = roots.filter(({ isSilent }) => isSilent)
    await this.confirmed()
    const failed = roots.filter(
      ({ isSilent, usesTopics, announcer }) => isSilent || (usesTopics && announcer.peer.isClosed),
    )
    return [...skipped, ...failed].map(({ announcer }) => announcer.peer.id)
  }

  withdraw(topic: string, id: number): void {
    for (const { announcer } of this.#roots.values()) announcer.withdraw(topic, id)
  }

  /** Waits for the roots to confirm the changes so far. One that does not is skipped until it answers again. */
  async confirmed(): Promise<void> {
    const waiting = new Set(this.#roots.values().filter(({ isSilent }) => !isSilent))
    if (waiting.size === 0) return
    const confirmations = Array.from(waiting, async (root) => {
      await root.announcer.confirmed()
      waiting.delete(root)
    })
    await waitAtMost(TOPIC_ANNOUNCE_MS, Promise.allSettled(confirmations))
    for (const root of waiting) {
      const { peer } = root.announcer
      if (!root.isSilent && !peer.isClosed)
        areaLog('actor').warn(
          `${peer.name} does not answer: topic messages to and from its tree may be lost until it does`,
        )
      root.isSilent = true
    }
  }

  /** Returns whether the root answered as one that uses topics. */
  async #call(root: Root, role: 'greeting' | 'root', interests: readonly Interest[]): Promise<boolean> {
    const { peer } = root.announcer
    const reply = await peer.ask(TOPIC_INTEREST, role, interests).catch((error: unknown) => {
      if (lacksTopics(error)) return null
      if (!peer.isMember || isStopping(error)) peer.close()
      throw error
    })
    root.isSilent = false
    if (reply !== null && !peer.isClosed) this.receive(peer.id, readInterests(reply))
    // Its own greeting may have overtaken this reply.
    else if (!root.usesTopics) peer.close()
    return reply !== null
  }
}
