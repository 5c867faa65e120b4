import { areaLog } from '../../node/actor/log.ts'
import type { Semaphore } from '../../node/async/semaphore.ts'
import { Cancelled, describeError, GreenroomError } from '../../node/errors/errors.ts'
import { LimitExceeded, NotGranted, RemoteActorError } from '../../node/errors/errors.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { meshTime } from '../../node/scopes/mesh-clock.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { wasRefused } from '../../rpc/caller/refusals.ts'
import { ask, type ResultOf } from '../../rpc/functions/define-builtin.ts'
import { MAP_WRITE } from './builtins.ts'
import { MAP_PREFIX, WITNESS_PREFIX } from './entries.ts'
import type { Batch } from './feed.ts'
import { Follower, KEEPER_WAIT_MS, noKeeper, type OpenFeed, refusalIn, type Source } from './follower.ts'
import { covers, MapCopy } from './map-copy.ts'
import { rowId, type Table } from './table.ts'

/** How long a mirror looks for a keeper that is not behind its own copy. @limit Internal */
// It cannot wait for ever, because an unconfirmed write may have died with the last one.
const CATCH_UP_MS = 5_000

/** A shared map in an actor that does not keep it. It follows one keeper, and writes through that one. */
export class Mirror {
  readonly copy = new MapCopy()
  readonly shown: Table = this.copy.shown
  readonly #runtime: ActorRuntime
  readonly #follower: Follower
  readonly #name: string
  readonly #permits: Semaphore
  /** The feeds whose keepers have refused a write, because they are stopping or gone. */
  readonly #refusing = new WeakSet<OpenFeed>()
  #behindSince: number | undefined
  /** The peer id of the keeper that the copy is from. */
  #from: string | undefined
  #leave: (() => void) | undefined

  /** @param permits bounds the writes that this actor has on their way */
  constructor(runtime: ActorRuntime, name: string, permits: Semaphore) {
    this.#runtime = runtime
    this.#name = name
    this.#permits = permits
    this.#follower = new Follower(runtime, {
      name,
      role: 'mirror',
      apply: (batch, source, isSnapshot) => this.#apply(batch, source, isSnapshot),
      greeting: () => {
        // A host keeps its peer id through a restart, so the same source may answer with an empty map.
        if (this.#from !== undefined) this.copy.testify(this.#from)
        const keepers = this.#from === undefined ? runtime.discovery.state.registry.members(MAP_PREFIX + name) : []
        return { witnesses: this.copy.witnesses, keepers: keepers.map(({ peerId }) => peerId) }
      },
      forget: (source) => this.#forget(source),
    })
  }

  async synced(): Promise<void> {
    await this.#follower.untilWitnessed()
  }

  /** Resolves when the write is safe, and this copy has it. */
  async write(key: string, value: Uint8Array | undefined): Promise<void> {
    await this.synced()
    await this.#permits.acquire(currentScope())
    const id = await this.#send(key, value).finally(() => this.#permits.release())
    if (!(await this.#follower.until(KEEPER_WAIT_MS, () => covers(this.copy.seen, id))))
      throw this.#notDelivered('its keeper has taken it, but no longer answers')
  }

  #apply(batch: Batch, { record }: Source, isSnapshot: boolean): void {
    const isBehind = isSnapshot && batch.added.some(({ id }) => this.copy.hasRemoved(id))
    this.#behindSince = isBehind ? (this.#behindSince ?? meshTime()) : undefined
    if (this.#behindSince !== undefined && meshTime() - this.#behindSince < CATCH_UP_MS)
      throw new GreenroomError('NOT_SYNCED', 'that keeper still has an entry that was deleted or replaced')
    this.#behindSince = undefined
    this.copy.copy(batch, isSnapshot)
    this.#from = record.peerId
    this.#leaveGroup()
  }

  /** Keeps a witness. Until the next snapshot or refusal, this actor is in a group for which new readers wait. */
  #forget({ failure }: Source): void {
    // A watch must learn of it.
    this.shown.wakeReaders()
    if (this.#from !== undefined) this.copy.testify(this.#from)
    if (this.copy.witnesses.length === 0 || refusalIn(failure) !== undefined) return this.#leaveGroup()
    try {
      this.#leave ??= this.#runtime.discovery.metadata.join(WITNESS_PREFIX + this.#name)
    } catch (error) {
      areaLog('live').warn(`new readers of ${this.#follower.what} cannot wait for this one: ${describeError(error)}`)
    }
  }

  #leaveGroup(): void {
    this.#leave?.()
    this.#leave = undefined
  }

  /** Returns the write's id. Only a refused write is sent again: a repeat could undo another actor's later write. */
  async #send(key: string, value: Uint8Array | undefined): Promise<string> {
    for (;;) {
      const feed = await this.#usableFeed()
      const written = await this.#ask(feed, key, value)
      if (written !== null) return rowId(...written)
      this.#refusing.add(feed)
    }
  }

  async #usableFeed(): Promise<OpenFeed> {
    const current = (): OpenFeed | undefined => this.#follower.sources[0]?.feed
    const isUsable = (): boolean => current() !== undefined && !this.#refusing.has(current()!)
    while (!isUsable()) if (!(await this.#follower.until(KEEPER_WAIT_MS, isUsable))) throw noKeeper(this.#follower.what)
    return current()!
  }

  async #ask({ portal }: OpenFeed, key: string, value: Uint8Array | undefined): Promise<ResultOf<typeof MAP_WRITE>> {
    try {
      return await ask(portal, MAP_WRITE, this.#name, key, value)
    } catch (error) {
      const cause = error instanceof RemoteActorError ? error.cause : error
      if (error instanceof Cancelled || cause instanceof LimitExceeded || cause instanceof NotGranted) throw cause
      if (wasRefused(error)) return null
      throw this.#notDelivered(describeError(cause), error)
    }
  }

  #notDelivered(why: string, cause?: unknown): GreenroomError {
    const message = `the write to ${this.#follower.what} was not confirmed, but may still spread: ${why}`
    return new GreenroomError('NOT_DELIVERED', message, { cause })
  }
}
