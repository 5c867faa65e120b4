import { randomUUID } from 'node:crypto'
import type { ActorRecord } from '../discovery/records/record.ts'
import { permanentLogLevel, setLogLevel } from '../node/actor/log.ts'
import { checkActorName } from '../node/input/actor-name.ts'
import type { Checked } from '../node/input/read-options.ts'
import { currentScope, outsideScopes } from '../node/scopes/cancel-scope.ts'
import { openTestMeshes } from '../node/scopes/per-actor.ts'
import { GreenroomError, InvalidArgument, LimitExceeded } from '../node/errors/errors.ts'
import { addTransport } from '../node/network/transports/direct-transports.ts'
import type { ActorRuntime } from '../nursery/runtime/actor-runtime.ts'
import { isCrash } from '../nursery/runtime/crash.ts'
import { privateMesh } from '../nursery/runtime/runtime-options.ts'
import { HOSTS_GROUP } from '../nursery/placement/host-choice.ts'
import { hostingSettings } from '../features/hosting/feature.ts'
import { ignoreUnhandledCancellations } from '../node/scopes/unhandled-cancels.ts'
import { startRoot } from '../startup/root/start-root.ts'
import { callSetup, setupFailure } from '../nursery/spawn/run-setup.ts'
import { type AnyArguments, readSetup, type Setup } from '../nursery/process/setup-options.ts'
import { UserScope, userType } from '../rpc/access/users.ts'
import { isGuestInvitation } from '../rpc/guest/guest-invitation.ts'
import { eventually } from './eventually.ts'
import { InProcessCarriers } from './in-process-carriers.ts'
import { memoryTransport, OPTIONAL_MEMORY } from './memory-network.ts'
import { LiveActor, type TestActor } from './test-actor.ts'
import { copyMembership, TestMachines } from './test-machines.ts'
import { loadTestConfig, readTestOptions, type TestActorOptions, type TestMeshOptions } from './test-options.ts'
import type { StoreSettings } from '../durable/store/feature.ts'
import { openMemory } from '../durable/store/memory/memory.ts'
import { testHooks } from '../durable/workflow/driver/test-hooks.ts'
import { Replays, type RunObserver } from './workflows/replays.ts'
import { gatewayLinkOf } from '../features/guest/feature.ts'

/** Roots in a test mesh. @limit Tests and the command */
// With more, the load on the one process would dominate the test.
export const MAX_TEST_ACTORS = 16
/** Milliseconds to wait until all roots have seen a join or an exit. */
const KNOWN_WITHIN_MS = 30_000
/** Seeds for a new root. It learns of the other roots by gossip. */
const SEEDS = 3

/** A mesh in one process. */
export interface TestMesh extends AsyncDisposable {
  /** The running actors that {@link startActor} has started. */
  readonly actors: readonly TestActor[]
  /**
   * Starts a root, with the options of `joinMesh` and `setup`. Resolves when all other roots have seen it.
   *
   * @param name 1 to 256 bytes; need not be unique
   * @throws InvalidArgument when the name or an option is invalid, or has no meaning in one process
   * @throws BootFailed when its `setup` fails
   * @throws LimitExceeded when 16 are already running
   * @example
   * ```ts
   * await using mesh = await openTestMesh({ mesh: 'market' })
   * const shop = await mesh.startActor('shop', { modules: [prices], gateway: true })
   * const invitation = await shop.act(() => invite('market', { can: 'call prices#*' }))
   * const guest = await mesh.startActor('guest', { join: invitation })
   * ```
   */
  startActor<Args extends unknown[] = AnyArguments>(name: string, options?: TestActorOptions<Args>): Promise<TestActor>
  /** Runs a function as the test's own actor, a root named `test`. */
  act<T>(body: () => T | Promise<T>): Promise<T>
  /**
   * Like {@link act}, but calls are those of a page's user who has every right: `allow`, `view`, presence, `self.user` and
   * `currentUser()` apply.
   *
   * - Read the first item of a watch inside `actAs`, because that is when the watch takes its user.
   * - Call an exposed function through a portal, as a page does.
   * - `read()` returns the user's view there, although TypeScript gives it the type of the whole state.
   *
   * @throws InvalidArgument unless `user` has 1 to 256 characters
   * @example
   * ```ts
   * await mesh.actAs('ada', () => rooms.get('lobby').run(post, 'hello'))
   * ```
   */
  actAs<T>(user: string, body: () => T | Promise<T>): Promise<T>
}

/**
 * Opens a mesh inside this process. It has real actors, elections, calls, streams and encryption over libp2p's memory
 * transport. It starts no process: actors that nurseries start also run in this one, so all actors share module state.
 * Disposing of the mesh stops them all.
 *
 * Without options it opens no port and writes no file. With `mesh` or `history`, each root keeps its files in a temporary
 * folder, which is removed with the mesh.
 *
 * An actor starts in about 30 ms. These things differ from real processes:
 *
 * - Actors share module variables. Keep each actor's own state in its `statespace`.
 * - Running code cannot be killed. `die()` and forced stops only close the actor's connections and cancel its scopes.
 *   So the history of a root that you let `die()` still records its end.
 * - Messages arrive without a turn of the event loop. An endless stream or loop of calls that never sleeps blocks all
 *   timers, including its own timeout.
 * - A workflow's run replays after each wait, however short, unless `replay` is false.
 * - Uncaught errors go to the test runner.
 * - Actors have no resource limits or standard output of their own.
 *
 * @param options those of the root named `test`. Its `mesh`, `profile`, `arbiter`, `history` and `store` are
 *   defaults for all roots
 * @throws InvalidArgument when an option is invalid, or while a test runner fakes `setTimeout`, which would stall
 *   connections
 * @example
 * ```ts
 * await using mesh = await openTestMesh()
 * const frank = await mesh.startActor('frank', { modules: [theatre] })
 * console.log(await frank.portal.run(movieTheatreQuestion))
 * ```
 */
export async function openTestMesh(options: TestMeshOptions = {}): Promise<TestMesh> {
  return await openObservedMesh(options, undefined)
}

/** Like {@link openTestMesh}, with an observer of its runs. */
export async function openObservedMesh(options: TestMeshOptions, observer: RunObserver | undefined): Promise<TestMesh> {
  if ('clock' in setTimeout)
    throw new InvalidArgument(
      'setTimeout is faked, which would stall the mesh: fake only Date, as in vi.useFakeTimers({ toFake: ["Date"] }), and use fakeClock() for sleeps and timeouts',
    )
  const mesh = new InProcessMesh(readTestOptions('openTestMesh', options))
  addTransport(OPTIONAL_MEMORY)
  await mesh.open(observer)
  return mesh
}

class InProcessMesh implements TestMesh {
  readonly #options: Checked<TestMeshOptions>
  readonly #private = privateMesh()
  readonly #machines = new TestMachines()
  readonly #memoryStore = randomUUID()
  /** Keeps the entities while no actor has the store open. */
  readonly #memory = openMemory(this.#memoryStore)
  readonly #actors: LiveActor[] = []
  readonly #booting = new Set<Promise<unknown>>()
  readonly #release = ignoreUnhandledCancellations()
  /** The level to restore, if an option has changed it. */
  #levelBefore: ReturnType<typeof permanentLogLevel> | undefined
  #test: LiveActor | undefined

  constructor(options: Checked<TestMeshOptions>) {
    this.#options = options
  }

  get actors(): readonly TestActor[] {
    return this.#actors.filter((actor) => actor !== this.#test)
  }

  async open(observer: RunObserver | undefined): Promise<void> {
    openTestMeshes.add(this)
    if (this.#options.replay !== false) testHooks.set(this.#memoryStore, new Replays(observer))
    try {
      this.#test = await this.#start('test', this.#options)
    } catch (error) {
      await this[Symbol.asyncDispose]()
      throw error
    }
  }

  async startActor(name: string, options: TestActorOptions = {}): Promise<TestActor> {
    if (this.#test === undefined) throw closed()
    checkActorName(name)
    const own = readTestOptions('startActor', options)
    const { mesh, profile, arbiter, history, store } = this.#options
    if (own.mesh !== undefined && own.mesh !== mesh)
      throw new InvalidArgument(`all roots of a test mesh are in one mesh: give mesh: '${own.mesh}' to openTestMesh()`)
    const given = Object.entries(own).filter(([, value]) => value !== undefined)
    // A guest has no part in elections.
    const isGuest = own.join !== undefined && isGuestInvitation(own.join)
    const shared = { mesh, profile, history, store, arbiter: isGuest ? undefined : arbiter }
    return await this.#start(name, { ...shared, ...Object.fromEntries(given) } as Checked<TestActorOptions>)
  }

  async act<T>(body: () => T | Promise<T>): Promise<T> {
    if (this.#test === undefined) throw closed()
    return await this.#test.act(body)
  }

  async actAs<T>(user: string, body: () => T | Promise<T>): Promise<T> {
    // The scope stays open, so that a watch which outlives the body still ends with the mesh.
    return await this.act(() => new UserScope(currentScope(), userType(user, 'user')).run(body))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#test = undefined
    openTestMeshes.delete(this)
    testHooks.delete(this.#memoryStore)
    // A root that is still booting would outlive the mesh, and write to its folder.
    await Promise.allSettled(this.#booting)
    const actors = this.#actors.splice(0).toReversed()
    await Promise.all(actors.map(async ({ runtime }) => await runtime.stop('the test is over')))
    this.#release()
    await this.#memory[Symbol.asyncDispose]()
    if (this.#levelBefore !== undefined) setLogLevel(this.#levelBefore)
    await this.#machines.remove()
  }

  async #start(name: string, options: Checked<TestActorOptions>): Promise<LiveActor> {
    if (this.#actors.length + this.#booting.size > MAX_TEST_ACTORS)
      throw new LimitExceeded('MAX_TEST_ACTORS', `a test mesh allows at most ${MAX_TEST_ACTORS} actors: stop one first`)
    const setup = readSetup(options, options.modules ?? [], options.groups)
    if (options.logLevel !== undefined) this.#levelBefore ??= permanentLogLevel()
    // The new root must not inherit the caller's scope, which may end first or belong to another actor.
    return await outsideScopes(async () => {
      const booting = this.#boot(name, options)
      this.#booting.add(booting)
      const actor = await booting.finally(() => this.#booting.delete(booting))
      if (setup !== undefined) await this.#setUp(actor, setup)
      const isHost = hostingSettings(options.allowSpawn) !== undefined
      await this.#untilAllKnow(`that '${name}' is there`, (known) => {
        if (!this.#members().includes(actor.runtime)) return true
        const record = known(actor.id)
        const groups = [...(isHost ? [HOSTS_GROUP] : []), ...actor.runtime.actor.groups]
        return record !== undefined && groups.every((group) => record.meta.groups?.includes(group))
      })
      return actor
    })
  }

  async #setUp(actor: LiveActor, setup: Setup): Promise<void> {
    const { runtime } = actor
    try {
      await runtime.scope.run(callSetup, runtime, runtime.self, setup)
    } catch (error) {
      await runtime.stop('its set-up failed')
      await this.#forget(actor)
      throw setupFailure(actor.name, setup, error)
    }
  }

  async #boot(name: string, options: Checked<TestActorOptions>): Promise<LiveActor> {
    const machine = this.#machines.get(options.machine ?? name)
    const config = await machine.scope.run(loadTestConfig, name, options, machine.gatewayAddress)
    const isGuest = config.features.guest !== undefined
    const seeds = isGuest ? [] : this.#members().slice(0, SEEDS)
    const start = async (): Promise<ActorRuntime> => {
      const isInvited = typeof config.join === 'string'
      const ledger = seeds[0]?.options.files?.ledger
      if (ledger !== undefined && !isInvited) await copyMembership(ledger)
      const carriers = new InProcessCarriers()
      const store: StoreSettings = { store: options.store ?? 'memory:', memoryStore: this.#memoryStore }
      carriers.parent = await startRoot({
        ...config,
        features: { ...config.features, ...store },
        actor: { ...config.actor, sharesProcess: true, carriers, hasSetup: options.setup !== undefined },
        network: { ...config.network, listen: [`/memory/${randomUUID()}`], transport: memoryTransport },
        privateMesh: isGuest ? undefined : this.#private,
        join: isInvited ? config.join : seeds.map(({ self }) => self.addresses[0]!),
      })
      return carriers.parent
    }
    // A root without files stays on the real machine, and can observe that machine's meshes.
    const hasFiles = options.mesh !== undefined || options.history === true
    const runtime = await (hasFiles ? this.#machines.boot(machine, config, start) : start())
    const caller = isGuest ? runtime : (this.#test?.runtime ?? runtime)
    const actor = new LiveActor(runtime, caller.rpc, async (ended) => await this.#forget(ended))
    this.#actors.push(actor)
    // Like a service under joinMesh, it has no main function that would end with its scope.
    runtime.scope.onCancel((reason) => queueMicrotask(() => void runtime.stop(reason).then(() => this.#remove(actor))))
    return actor
  }

  /** The running roots that take part in discovery, the oldest first. */
  #members(): ActorRuntime[] {
    const roots = this.#actors.map(({ runtime }) => runtime)
    const banned = new Set(roots.flatMap((root) => root.banned))
    return roots.filter(
      (root) => !root.scope.cancelled && gatewayLinkOf(root) === undefined && !banned.has(root.self.id),
    )
  }

  #remove(ended: LiveActor): void {
    const at = this.#actors.indexOf(ended)
    if (at >= 0) this.#actors.splice(at, 1)
  }

  async #forget(ended: LiveActor): Promise<void> {
    this.#remove(ended)
    const { scope, discovery: own } = ended.runtime
    // Like roots on one machine, the others can see that it is gone. After `leave()`, work may be running on.
    const isGone = own.claimedWork.size === 0 || isCrash(scope.reason!)
    if (isGone) for (const { discovery } of this.#members()) discovery.rootEnded(ended.id, own.inc)
    await this.#untilAllKnow(`that '${ended.name}' is gone`, (known) => known(ended.id) === undefined)
  }

  async #untilAllKnow(what: string, holds: (known: (id: string) => ActorRecord | undefined) => boolean): Promise<void> {
    const unaware = (): string[] =>
      this.#members()
        .filter(({ discovery }) => !holds((id) => discovery.state.registry.get(id)))
        .map(({ self }) => self.name)
    await eventually(
      `the mesh knows ${what}`,
      () => {
        const names = unaware()
        if (names.length > 0) throw new Error(`${names.join(', ')} did not know`)
        return true
      },
      KNOWN_WITHIN_MS,
    )
  }
}

function closed(): GreenroomError {
  return new GreenroomError('NO_ACTOR', 'the mesh of this test is closed')
}
