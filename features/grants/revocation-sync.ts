import { hash } from 'node:crypto'
import { type ActorRecord, isRoot } from '../../discovery/records/record.ts'
import { shuffled } from '../../node/async/shuffled.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'

/** Milliseconds between requests for missed revocations, each to one root. @limit Internal */
export const REVOCATION_SYNC_MS = 10_000
/** One in this many of those requests may dial a root. */
const DIAL_EVERY = 6
const DIGEST_BYTES = 6

/** Fetches a root's revocations of this machine's grants. Returns whether it has answered. */
type Pull = (root: ActorRecord) => Promise<boolean>

/** What a root advertises for the revocations that it stores. */
export function digestOfRevocations(ids: readonly string[]): Uint8Array | undefined {
  return ids.length === 0 ? undefined : hash('sha256', ids.toSorted().join(), 'buffer').subarray(0, DIGEST_BYTES)
}

/**
 * Chooses the roots that are asked for missed revocations. Each root advertises a digest of those that it stores, so it
 * is enough to ask one root for each digest.
 *
 * A member could advertise a digest and then withhold its revocations. So the other roots are asked too, in turn.
 */
export class RevocationSync {
  readonly #runtime: ActorRuntime
  readonly #pull: Pull
  /** The digests that were fetched, or are being fetched. */
  #asked = new Set<string>()
  #turn = 0

  constructor(runtime: ActorRuntime, pull: Pull) {
    this.#runtime = runtime
    this.#pull = pull
  }

  start(): void {
    const runtime = this.#runtime
    this.#askForNewDigests()
    const unlisten = runtime.discovery.onEvent((event) => {
      if ((event.type !== 'up' && event.type !== 'updated') || !isRoot(event.record)) return
      void this.#askIfNew(event.record)
    })
    const timer = setInterval(() => this.#onTimer(), REVOCATION_SYNC_MS).unref()
    runtime.atEnd(unlisten)
    runtime.atEnd(() => clearInterval(timer))
  }

  #onTimer(): void {
    const advertised = new Set(this.#others().map(digestOf))
    this.#asked = new Set(this.#asked.values().filter((digest) => advertised.has(digest)))
    this.#askForNewDigests()
    this.#askInTurn()
  }

  #askForNewDigests(): void {
    const { network } = this.#runtime
    const roots = shuffled(this.#others().filter((root) => this.#isNew(root)))
    const connected = roots.filter(({ peerId }) => network.isConnected(peerId))
    for (const root of [...connected, ...roots]) void this.#askIfNew(root)
  }

  async #askIfNew(root: ActorRecord): Promise<void> {
    if (!this.#isNew(root)) return
    const digest = digestOf(root)!
    this.#asked.add(digest)
    if (!(await this.#pull(root))) this.#asked.delete(digest)
  }

  #isNew(root: ActorRecord): boolean {
    const digest = digestOf(root)
    return digest !== undefined && !this.#asked.has(digest) && this.#differs(root)
  }

  #askInTurn(): void {
    const { links } = this.#runtime.discovery.state
    this.#turn += 1
    const others = this.#others()
    const differing = others.filter((root) => digestOf(root) !== undefined && this.#differs(root))
    const near = others.filter(({ peerId }) => links.has(peerId))
    const mayDial = this.#turn % DIAL_EVERY === 0 && differing.length > 0
    const root = mayDial ? differing[(this.#turn / DIAL_EVERY) % differing.length] : near[this.#turn % near.length]
    if (root !== undefined) void this.#pull(root)
  }

  #differs(root: ActorRecord): boolean {
    return digestOf(root) !== digestOf(this.#runtime.discovery.state.own!.record)
  }

  #others(): ActorRecord[] {
    const { discovery, self } = this.#runtime
    return [...discovery.state.registry.roots()].filter(({ peerId }) => peerId !== self.id)
  }
}

function digestOf({ adverts }: ActorRecord): string | undefined {
  return adverts?.revocations && Buffer.from(adverts.revocations).toString('hex')
}
