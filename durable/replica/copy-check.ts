// Finds out whether replicas whose stores have one id really share a store. A copied file or a restored dump keeps the id.
//
// A replica writes a mark, and asks another whether it can read it. Each asks the next in the order of their peer ids. If
// there are two stores, that ring crosses from each to the other somewhere. No server's identity is compared, so a
// restored backup and a promoted standby pass as soon as all replicas use them.
import { targetOf } from '../../discovery/records/actor-info.ts'
import type { ActorRecord } from '../../discovery/records/record.ts'
import { areaLog } from '../../node/actor/log.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { describeError, showActor } from '../../node/errors/errors.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { ENTITY_MARK } from '../kind/builtins.ts'
import { storeGroup, storeIdOf } from '../routing/store-group.ts'
import type { Store } from '../store/store.ts'
import { hasMark, writeMark } from './marks.ts'

/** The wait for another replica's answer. After it, the next replica is asked. @limit Internal */
const MARK_ANSWER_MS = 2_000
/** A check gives up after this many replicas have not answered. @limit Internal */
const MAX_SILENT_PEERS = 3

/**
 * `shared` if a replica sees the mark, or there is nobody to ask. `unknown` if nobody has answered. Otherwise the
 * replica that has a copy.
 */
export type CopyVerdict = 'shared' | 'unknown' | CopyMismatch

export interface CopyMismatch {
  readonly peerId: string
  readonly message: string
}

export class CopyCheck {
  readonly #runtime: ActorRuntime
  readonly #store: Store
  /** The peer ids of replicas that have not answered yet. */
  readonly #asked = new Set<string>()

  constructor(runtime: ActorRuntime, store: Store) {
    this.#runtime = runtime
    this.#store = store
  }

  /** The next replica in the ring, among those that have found no copy. It reads only an index, so it is quick. */
  nextPeer(): ActorRecord | undefined {
    return this.#inRing(this.#runtime.discovery.directory.members(storeGroup(this.#store.id)))[0]
  }

  /** @throws StoreFailed */
  async check(): Promise<CopyVerdict> {
    const { self } = this.#runtime
    const peers = this.#peers()
    if (peers.length === 0) return 'shared'
    const mark = await writeMark(this.#store, self.id)
    for (const peer of peers.slice(0, MAX_SILENT_PEERS)) {
      const isSeen = await this.#askWithinLimit(peer, mark)
      if (isSeen === true) return 'shared'
      // The mark is read again here, because a failover of the database may have lost it for both replicas.
      if (isSeen === false) return (await hasMark(this.#store, self.id, mark)) ? this.#mismatchWith(peer) : 'unknown'
    }
    return 'unknown'
  }

  #peers(): ActorRecord[] {
    const actors = [...this.#runtime.discovery.state.registry.actors()]
    return this.#inRing(actors.filter((record) => storeIdOf(record) === this.#store.id))
  }

  /** Orders the other replicas, beginning with the next. */
  #inRing(replicas: readonly ActorRecord[]): ActorRecord[] {
    const { id } = this.#runtime.self
    const sorted = replicas.toSorted((a, b) => (a.peerId < b.peerId ? -1 : 1))
    return [...sorted.filter(({ peerId }) => peerId > id), ...sorted.filter(({ peerId }) => peerId < id)]
  }

  async #askWithinLimit(peer: ActorRecord, mark: string): Promise<boolean | undefined> {
    const { scope } = this.#runtime
    if (this.#asked.has(peer.peerId)) return undefined
    // The question is never cancelled, because an unanswered cancel would get a replica killed that is only busy.
    const answer = CancelScope.beside(scope).run(async () => await this.#ask(peer, mark))
    return await waitAtMost(MARK_ANSWER_MS, answer, { scopes: [scope] })
  }

  async #ask(peer: ActorRecord, mark: string): Promise<boolean | undefined> {
    this.#asked.add(peer.peerId)
    try {
      const answer = await ask(this.#runtime.rpc.portal(targetOf(peer)), ENTITY_MARK, mark)
      return typeof answer === 'boolean' ? answer : undefined
    } catch (error) {
      // A replica that is gone or lacks its store proves nothing. The next one is asked.
      areaLog('store').debug(`${peer.name} did not say whether it shares the store: ${describeError(error)}`)
      return undefined
    } finally {
      this.#asked.delete(peer.peerId)
    }
  }

  #mismatchWith({ name, peerId }: ActorRecord): CopyMismatch {
    const message =
      `${showActor({ name, id: peerId })} does not see what ${showActor(this.#runtime.self)} writes to ${this.#store.location}, ` +
      "so one of them uses a copy of the store: give all replicas the same 'store' or GREENROOM_STORE, which across machines must be PostgreSQL. " +
      "To keep a copy as a separate store, fill an empty one with 'greenroom entities export' and 'import'"
    return { peerId, message }
  }
}
