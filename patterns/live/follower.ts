import { targetOf } from '../../discovery/records/actor-info.ts'
import type { ActorRecord } from '../../discovery/records/record.ts'
import type { Discovery } from '../../discovery/shell/discovery.ts'
import { grantsOfActor } from '../../features/grants/lazy-grants.ts'
import { areaLog } from '../../node/actor/log.ts'
import { BackgroundTask } from '../../node/async/background-task.ts'
import { backoffMs, equalJitter } from '../../node/async/backoff.ts'
import { shuffled } from '../../node/async/shuffled.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { ActorDied, describeError, GreenroomError, NotGranted, RemoteActorError } from '../../node/errors/errors.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { startLoopTimer, stopTimer } from '../../node/scopes/clock.ts'
import { type MeshTimer, startMeshTimer } from '../../node/scopes/mesh-clock.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { isStopping } from '../../rpc/caller/refusals.ts'
import { askStream } from '../../rpc/functions/define-builtin.ts'
import { LIVE_FEED } from './builtins.ts'
import { MAP_PREFIX, PRESENCE_PREFIX, WITNESS_PREFIX } from './entries.ts'
import { type Batch, readBatch, type Role } from './feed.ts'

/** How long the first use of a presence or a shared map waits for its sources. It then throws `NOT_SYNCED`. @limit Live state */
const LIVE_SYNC_MS = 30_000
/**
 * How long the use of a shared map waits for a keeper, and a write for a second keeper or an arbiter. They then throw
 * `NO_MEMBER` and `NOT_DELIVERED`.
 * @limit Live state
 */
export const KEEPER_WAIT_MS = 10_000
/** How long a map's first use waits for mirrors to hand over their witnesses. It then goes on. @limit Internal */
const WITNESS_WAIT_MS = 5_000
/** The first and the longest delay before a broken feed is opened again. @limit Internal, with MAX_RETRY_MS */
const FIRST_RETRY_MS = 200
const MAX_RETRY_MS = 2_000

/** One incarnation of an actor that is followed. */
export interface Source {
  readonly record: ActorRecord
  readonly scope: CancelScope
  /** Set from a feed's snapshot until that feed breaks. */
  feed?: OpenFeed | undefined
  /** Why the last feed has broken, until the next snapshot. */
  failure?: unknown
  /** Whether the delay after that failure is over. */
  isDue?: boolean
  /** Whether it lacks the right to publish here. It then counts as absent. */
  isDistrusted?: boolean
}

export interface OpenFeed {
  readonly portal: Portal
  /** What the source has seen, as of the last batch that was applied. */
  readonly seen: Map<string, number>
}

interface FollowerOptions {
  readonly name: string
  readonly role: Role
  readonly apply: (batch: Batch, source: Source, isSnapshot: boolean) => void
  readonly greeting?: () => unknown
  /** Called when a source is down, or a right is missing. */
  readonly forget?: (source: Source) => void
}

/** Follows the feeds of the other actors in a name's group: all of them, or for a mirror one. */
export class Follower {
  /** Names the presence or map in messages. */
  readonly what: string
  readonly #runtime: ActorRuntime
  readonly #options: FollowerOptions
  readonly #scope: CancelScope
  /** By peer id and incarnation. */
  readonly #sources = new Map<string, Source>()
  /** Each checks whether its wait is over. */
  readonly #waiters = new Set<() => void>()
  #hasMetMesh: boolean
  #meeting: MeshTimer | undefined
  /** Whether all sources have once had a snapshot here, at a time when they were all known. */
  #isSynced = false
  #isWitnessed = false

  constructor(runtime: ActorRuntime, options: FollowerOptions) {
    const { discovery, scope } = runtime
    this.what = `the ${options.role === 'presence' ? 'presence' : 'map'} '${options.name}'`
    this.#runtime = runtime
    this.#options = options
    // An actor may read and write during its clean-up.
    this.#scope = CancelScope.beside(scope)
    discovery.life.onCancel((reason) => this.#scope.cancel(reason))
    this.#scope.onCancel(discovery.onEvent(() => this.#review()))
    this.#scope.onCancel(() => stopTimer(this.#meeting))
    grantsOfActor(runtime).onChange.push(() => this.#reviewRights())
    grantsOfActor(runtime).onShow.push(() => this.#askAgain())
    this.#hasMetMesh = discovery.state.arbiter !== null || seesOtherMachine(discovery)
    this.#review()
  }

  get sources(): Source[] {
    return [...this.#sources.values()].filter(({ isDistrusted }) => isDistrusted !== true)
  }

  /** @throws GreenroomError `NOT_SYNCED`, `NO_MEMBER` @throws NotGranted while a source refuses this actor */
  async untilSynced(): Promise<void> {
    const isOver = (): boolean => this.#isSynced || this.#refusal() !== undefined
    if (!(await this.until(KEEPER_WAIT_MS, isOver))) {
      if (this.#hasMetMesh && this.sources.length === 0) throw noKeeper(this.what)
      await this.until(LIVE_SYNC_MS - KEEPER_WAIT_MS, isOver)
    }
    const refusal = this.#refusal()
    if (refusal !== undefined) throw new NotGranted(refusal.right, refusal.message)
    if (this.#isSynced) return
    const silent = this.sources.filter(({ feed }) => feed === undefined)
    const why = this.#hasMetMesh
      ? `no answer from ${silent.map(({ record }) => record.name).join(', ') || 'a keeper'}`
      : "this actor's root has neither met nor founded its mesh"
    const message = `${this.what} has not synced in ${LIVE_SYNC_MS} ms: ${why}. Run 'greenroom doctor', and try again`
    throw new GreenroomError('NOT_SYNCED', message, { cause: silent[0]?.failure })
  }

  /** Like `untilSynced`. A keeper that is back from a partition may have a key whose delete only a mirror knows of. */
  async untilWitnessed(): Promise<void> {
    await this.untilSynced()
    if (this.#isWitnessed) return
    const group = WITNESS_PREFIX + this.#options.name
    await this.until(WITNESS_WAIT_MS, () => this.#runtime.discovery.state.registry.members(group).length === 0)
    this.#isWitnessed = true
  }

  /** Waits until `holds`, which is asked after each batch and change of the mesh. Returns false after `ms`. A cancel point. */
  async until(ms: number, holds: () => boolean): Promise<boolean> {
    currentScope().throwIfCancelled()
    if (holds()) return true
    const { promise, resolve } = Promise.withResolvers<true>()
    const check = (): void => (holds() ? resolve(true) : undefined)
    this.#waiters.add(check)
    try {
      return (await waitAtMost(ms, promise, { timer: startLoopTimer, scopes: [currentScope(), this.#scope] })) === true
    } finally {
      this.#waiters.delete(check)
    }
  }

  #refusal(): NotGranted | undefined {
    return this.sources.map(({ failure }) => refusalIn(failure)).find(Boolean)
  }

  /** Starts and stops feeds to match the registry. */
  #review(): void {
    const wanted = this.#wanted()
    for (const [id, record] of wanted) this.#sources.getOrInsertComputed(id, () => this.#start(record))
    // This comes second, because `forget` may change the registry, and so begin another review.
    for (const source of this.#sources.values()) if (!wanted.has(idOf(source.record))) this.#stop(source)
    this.#noteMeeting()
    this.#changed()
  }

  #wanted(): Map<string, ActorRecord> {
    const { name, role } = this.#options
    const { discovery, self } = this.#runtime
    const members = discovery.state.registry.members((role === 'presence' ? PRESENCE_PREFIX : MAP_PREFIX) + name)
    const all = members.filter(({ peerId }) => peerId !== self.id).map((one) => [idOf(one), one] as const)
    if (role !== 'mirror') return new Map(all)
    // A mirror stays with a keeper that works, and prefers any other to one that has failed.
    const rank = ([id]: (typeof all)[number]): number => {
      const source = this.#sources.get(id)
      if (source === undefined) return 1
      return source.failure !== undefined && source.isDue === true ? 2 : 0
    }
    return new Map(
      shuffled(all)
        .toSorted((one, other) => rank(one) - rank(other))
        .slice(0, 1),
    )
  }

  /** A root that has started alone hears of the first other machine before it has all their records. */
  #noteMeeting(): void {
    const { discovery } = this.#runtime
    if (this.#hasMetMesh || this.#meeting !== undefined) return
    if (!seesOtherMachine(discovery)) this.#hasMetMesh = discovery.state.arbiter !== null
    else
      this.#meeting = startMeshTimer(discovery.state.profile.dialTimeout, () => {
        this.#hasMetMesh = true
        this.#changed()
      })
  }

  #changed(): void {
    // Without a keeper the map may be gone, so a mirror must sync again before it answers.
    if (this.#options.role === 'mirror' && this.sources.length === 0) this.#isSynced = false
    else this.#isSynced ||= this.#hasMetMesh && this.sources.every(({ feed }) => feed !== undefined)
    for (const check of this.#waiters) check()
  }

  #start(record: ActorRecord): Source {
    const source: Source = { record, scope: new CancelScope(this.#scope) }
    const task = new BackgroundTask({
      scope: source.scope,
      work: async () => await this.#follow(source),
      retryMs: (failures) => equalJitter(backoffMs(failures, FIRST_RETRY_MS, MAX_RETRY_MS)),
      report: (error) => {
        const level = error instanceof ActorDied || isStopping(error) ? 'debug' : 'warn'
        areaLog('live')[level](`cannot follow ${this.what} at ${record.name}: ${describeError(error)}`)
      },
    })
    source.scope.runInStartContext(() => void task.run())
    return source
  }

  #stop(source: Source): void {
    this.#sources.delete(idOf(source.record))
    source.scope.cancel('it is no longer a source')
    source.scope.close()
    this.#options.forget?.(source)
  }

  /** A source that has lost its right may never send another batch, so its feed is opened anew. */
  #reviewRights(): void {
    for (const source of this.sources) if (source.feed !== undefined && this.#distrust(source)) this.#stop(source)
    this.#review()
  }

  /** This actor has other grants now, so an earlier refusal must fail no read or write. */
  #askAgain(): void {
    for (const source of this.sources) if (source.feed === undefined) this.#stop(source)
    this.#review()
  }

  /** A keeper passes rows on, so it also guards a right that it merely holds. */
  #distrust({ record }: Source): NotGranted | undefined {
    const { name, role } = this.#options
    const grants = grantsOfActor(this.#runtime)
    return grants.isRequired || role === 'keeper' ? grants.check(record.peerId, `publish ${name}`) : undefined
  }

  async #follow(source: Source): Promise<void> {
    source.isDue = true
    if (this.#options.role === 'mirror') this.#review()
    try {
      await this.#read(source)
    } catch (error) {
      source.feed = undefined
      source.failure = error
      source.isDue = false
      const isRefused = refusalIn(error) !== undefined
      // A keeper without rights here must not stop this one by refusing it.
      if (isRefused && this.#options.role === 'keeper') source.isDistrusted = this.#distrust(source) !== undefined
      if (isRefused || source.isDistrusted === true) this.#options.forget?.(source)
      this.#changed()
      throw error
    }
  }

  async #read(source: Source): Promise<void> {
    const { name, role, apply, greeting } = this.#options
    const { discovery, rpc } = this.#runtime
    const portal = rpc.portal(targetOf(discovery.state.registry.get(source.record.peerId) ?? source.record))
    const feed: OpenFeed = { portal, seen: new Map() }
    for await (const item of askStream(portal, LIVE_FEED, name, role, greeting?.())) {
      source.scope.throwIfCancelled()
      const refusal = this.#distrust(source)
      source.isDistrusted = refusal !== undefined
      if (refusal !== undefined) throw refusal
      const batch = readBatch(item)
      const isSnapshot = source.feed !== feed
      source.feed = feed
      source.failure = undefined
      apply(batch, source, isSnapshot)
      for (const [writer, counter] of batch.seen) feed.seen.set(writer, counter)
      this.#changed()
    }
    throw new ActorDied(targetOf(source.record), 'its feed has ended', { lost: true })
  }
}

export function noKeeper(what: string): GreenroomError {
  const cure = 'list it in the modules of an actor that keeps running'
  return new GreenroomError('NO_MEMBER', `no keeper of ${what} can be reached: ${cure}`)
}

/** The peer's refusal in the error of a call, if any. */
export function refusalIn(error: unknown): NotGranted | undefined {
  return error instanceof RemoteActorError && error.cause instanceof NotGranted ? error.cause : undefined
}

function idOf({ peerId, inc }: ActorRecord): string {
  return `${peerId} ${inc}`
}

function seesOtherMachine({ state: { registry }, root }: Discovery): boolean {
  const own = registry.get(root)?.seat?.id
  return registry.roots().some(({ seat }) => seat?.id !== own)
}
