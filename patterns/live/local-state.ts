import { Semaphore } from '../../node/async/semaphore.ts'
import { GreenroomError, LimitExceeded } from '../../node/errors/errors.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { decode } from '../../rpc/codec/codec.ts'
import type { LiveChanges, LiveEntry } from './entries.ts'
import { batchesOf, type Role, showGrants } from './feed.ts'
import { Keeper } from './keeper.ts'
import { LocalPresence } from './local-presence.ts'
import { Mirror } from './mirror.ts'
import type { Row } from './table.ts'

/** Presences and shared maps that one actor uses. It follows each for the rest of its life. @limit Live state */
const MAX_LIVE_NAMES = 256
/** Writes that an actor has on their way to keepers. They count as its built-in calls there. @limit Internal */
const MAX_SENT_WRITES = 24
/** Further writes to shared maps that wait in an actor that is not their keeper. @limit Live state */
const MAX_WAITING_WRITES = 100_000

/** What a handle reads. */
export type Readable = LocalPresence | Keeper | Mirror

/** The presences and shared maps of one actor. */
export class LocalState {
  readonly #runtime: ActorRuntime
  readonly #presences = new Map<string, LocalPresence>()
  readonly #keepers = new Map<string, Keeper>()
  readonly #mirrors = new Map<string, Mirror>()
  readonly #permits = new Semaphore(
    MAX_SENT_WRITES,
    MAX_WAITING_WRITES,
    () => new LimitExceeded('MAX_WAITING_WRITES', `${MAX_WAITING_WRITES} writes are waiting: await some first`),
  )

  /** @throws GreenroomError `ONLY_A_GUEST` */
  constructor(runtime: ActorRuntime) {
    this.#runtime = runtime
    if (runtime.discovery.directory === runtime.discovery.state.registry) return
    const cure = 'call a function that a member exposes'
    throw new GreenroomError('ONLY_A_GUEST', `a guest cannot use presence or a shared map: ${cure}`)
  }

  presence(name: string): LocalPresence {
    return this.#presences.get(name) ?? this.#add(this.#presences, name, () => new LocalPresence(this.#runtime, name))
  }

  map(name: string): Keeper | Mirror {
    const known = this.#keepers.get(name) ?? this.#mirrors.get(name)
    return known ?? this.#add(this.#mirrors, name, () => new Mirror(this.#runtime, name, this.#permits))
  }

  keep(name: string): void {
    this.#keepers.getOrInsertComputed(name, () => new Keeper(this.#runtime, name))
  }

  async untilCopied(): Promise<void> {
    await Promise.all(this.#keepers.values().map(async (keeper) => await keeper.untilCopied()))
  }

  async get(map: Keeper | Mirror, key: string): Promise<unknown> {
    await map.synced()
    const row = map.copy.get(key)
    return row && decode(row.value)
  }

  async list(part: Readable): Promise<LiveEntry<unknown>[]> {
    await part.synced()
    return Array.from(part.shown.rows.values(), entryOf)
  }

  async *watch(part: Readable): AsyncGenerator<LiveChanges<unknown>, never> {
    let isFirst = true
    const shape = (added: Row[], removed: Row[]): LiveChanges<unknown> | undefined => {
      if (!isFirst && added.length + removed.length === 0) return undefined
      isFirst = false
      return { added: added.map(entryOf), removed: removed.map(entryOf) }
    }
    return yield* part.shown.follow(shape, async () => await part.synced())
  }

  async *serveFeed(peer: string, name: string, role: Role, greeting: unknown): AsyncGenerator<unknown, never> {
    await showGrants(this.#runtime, peer)
    if (role === 'presence') return yield* batchesOf(this.presence(name).own)
    const keeper = this.#keeper(name)
    // Keepers that start together wait for each other's feeds, so only a mirror's can wait.
    if (role === 'mirror') await keeper.admit(peer, greeting)
    return yield* batchesOf(keeper.copy.all, keeper.copy.seen, () => (role === 'keeper' ? keeper.copy.witnesses : []))
  }

  async serveWrite(name: string, key: string, value: Uint8Array | undefined): Promise<[string, number] | null> {
    const keeper = this.#keeper(name)
    return keeper.isStopping ? null : await keeper.write(key, value)
  }

  #keeper(name: string): Keeper {
    const keeper = this.#keepers.get(name)
    if (keeper !== undefined) return keeper
    throw new GreenroomError('NO_MEMBER', `${this.#runtime.self.name} does not keep the map '${name}'`)
  }

  #add<Part>(parts: Map<string, Part>, name: string, create: () => Part): Part {
    if (this.#presences.size + this.#mirrors.size < MAX_LIVE_NAMES) return parts.getOrInsertComputed(name, create)
    const cure = 'use few names, and put what varies into the keys'
    throw new LimitExceeded('MAX_LIVE_NAMES', `this actor already uses ${MAX_LIVE_NAMES} presences and maps: ${cure}`)
  }
}

function entryOf({ key, value }: Row): LiveEntry<unknown> {
  return { key, value: decode(value) }
}
