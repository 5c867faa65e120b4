import { randomBytes } from 'node:crypto'
import { checkMetadata, METADATA_OPTIONS, type MetadataOptions } from '../discovery/records/metadata.ts'
import type { ActorRecord } from '../discovery/records/record.ts'
import { checkActorName } from '../node/input/actor-name.ts'
import { outsideScopes } from '../node/scopes/cancel-scope.ts'
import { GreenroomError, InvalidArgument, LimitExceeded } from '../node/errors/errors.ts'
import * as option from '../node/input/option-types.ts'
import { readOptions, type OptionTypes } from '../node/input/read-options.ts'
import { privateMesh } from '../nursery/runtime/runtime-options.ts'
import { startRuntime } from '../nursery/runtime/start-runtime.ts'
import { serveBuiltins } from '../nursery/observe/builtins.ts'
import { HOSTS_GROUP } from '../nursery/placement/host-choice.ts'
import { offerHosting, openHosting } from '../nursery/placement/hosting.ts'
import { type HostingOptions, hostingSettings } from '../nursery/placement/hosting-options.ts'
import { ignoreUnhandledCancellations } from '../nursery/root/unhandled-cancellations.ts'
import { checkModules, type ExposedModule } from '../rpc/functions/exposed.ts'
import { TREE_KEY_BYTES } from '../rpc/wire/tree-auth.ts'
import { copyValue } from '../rpc/codec/codec.ts'
import { eventually } from './eventually.ts'
import { InProcessCarriers } from './in-process-carriers.ts'
import { startMemoryHost } from './memory-host.ts'
import { LiveActor, type TestActor } from './test-actor.ts'

/** Roots that a test may start. With more, the load on the one process would dominate the test. */
export const MAX_TEST_ACTORS = 16
/** Milliseconds to wait until all roots have seen a join or an exit. */
const KNOWN_WITHIN_MS = 30_000
/** Seeds for a new root. It learns of the other roots by gossip. */
const SEEDS = 3

/** The modules, initial state and metadata of a test actor. */
export interface TestActorOptions extends MetadataOptions {
  /** Modules from `expose` that other actors may call; default none. */
  readonly modules?: readonly ExposedModule[]
  readonly statespace?: Record<string, unknown>
  /** Makes the actor a host for the `on` option of pools and actors, as for `run`. Default false. */
  readonly allowSpawn?: boolean | HostingOptions
  /** Milliseconds for which `leave()` lets calls in flight finish, as for `joinMesh`; default none. */
  readonly drainMs?: number
}

const TEST_ACTOR_OPTIONS: OptionTypes<TestActorOptions> = {
  modules: option.checkedBy<readonly ExposedModule[]>(checkModules),
  statespace: option.record,
  allowSpawn: option.checkedBy(hostingSettings),
  drainMs: option.milliseconds(0),
  ...METADATA_OPTIONS,
}

/** A mesh in one process. */
export interface TestMesh extends AsyncDisposable {
  /** The running actors that {@link startActor} has started. */
  readonly actors: readonly TestActor[]
  /**
   * Starts a root. Resolves when all other roots have seen it.
   *
   * @param name 1 to 256 bytes; need not be unique
   * @throws InvalidArgument when the name or an option is invalid
   * @throws LimitExceeded when 16 are already running
   */
  startActor(name: string, options?: TestActorOptions): Promise<TestActor>
  /** Runs a function as the test's own actor, a root named `test`. */
  act<T>(body: () => T | Promise<T>): Promise<T>
}

/**
 * Opens a mesh inside this process, with real actors, elections, calls, streams and encryption over libp2p's memory
 * transport. It opens no port, writes no file and starts no process. Actors that nurseries start also run in this
 * process, so all actors share module state. Disposing of the mesh stops them all.
 *
 * @throws InvalidArgument while a test runner fakes `setTimeout`, which would stall connections
 * @example
 * ```ts
 * await using mesh = await openTestMesh()
 * const frank = await mesh.startActor('frank', { modules: [theatre] })
 * console.log(await frank.portal.run(movieTheatreQuestion))
 * ```
 */
export async function openTestMesh(): Promise<TestMesh> {
  if ('clock' in setTimeout)
    throw new InvalidArgument(
      'setTimeout is faked, which would stall the mesh: fake only Date, as in vi.useFakeTimers({ toFake: ["Date"] }), and use fakeClock() for sleeps and timeouts',
    )
  const mesh = new InProcessMesh()
  await mesh.open()
  return mesh
}

class InProcessMesh implements TestMesh {
  readonly #own = privateMesh()
  readonly #actors: LiveActor[] = []
  readonly #carriers = new InProcessCarriers()
  readonly #release = ignoreUnhandledCancellations()
  #starting = 0
  #test: LiveActor | undefined

  get actors(): readonly TestActor[] {
    return this.#actors.filter((actor) => actor !== this.#test)
  }

  async open(): Promise<void> {
    try {
      this.#test = await this.#start('test', {})
    } catch (error) {
      this.#release()
      throw error
    }
  }

  async startActor(name: string, options: TestActorOptions = {}): Promise<TestActor> {
    if (this.#test === undefined) throw new GreenroomError('NO_ACTOR', 'the mesh of this test is closed')
    return await this.#start(name, options)
  }

  async act<T>(body: () => T | Promise<T>): Promise<T> {
    if (this.#test === undefined) throw new GreenroomError('NO_ACTOR', 'the mesh of this test is closed')
    return await this.#test.act(body)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const actors = this.#actors.splice(0).toReversed()
    this.#test = undefined
    await Promise.all(actors.map(async ({ runtime }) => await runtime.stop('the test is over')))
    this.#release()
  }

  async #start(name: string, options: TestActorOptions): Promise<LiveActor> {
    checkActorName(name)
    const {
      modules = [],
      statespace = {},
      allowSpawn,
      drainMs,
      ...labels
    } = readOptions('startActor', options, TEST_ACTOR_OPTIONS)
    const copy = copyValue(statespace, 'statespace')
    const metadata = checkMetadata(labels)
    if (this.#actors.length + this.#starting > MAX_TEST_ACTORS)
      throw new LimitExceeded('MAX_TEST_ACTORS', `a test mesh allows at most ${MAX_TEST_ACTORS} actors: stop one first`)
    this.#starting++
    try {
      // The new root must not inherit the caller's scope, which may end first or belong to another actor.
      return await outsideScopes(async () => {
        const { identity, host } = await startMemoryHost(this.#own.secrets)
        const runtime = await startRuntime({
          ...this.#own,
          name,
          identity,
          host,
          modules,
          statespace: copy,
          metadata,
          drainMs,
          treeKey: new Uint8Array(randomBytes(TREE_KEY_BYTES)),
          profile: 'loopback',
          stacks: 'tree',
          startMethod: 'thread',
          warmActors: 1,
          depth: 0,
          join: this.#actors
            .slice(0, SEEDS)
            .map(({ runtime: { self } }) => ({ peerId: self.id, addrs: self.addresses, eager: true })),
          sharesProcess: true,
          allowChaos: true,
          carriers: this.#carriers,
        })
        serveBuiltins(runtime)
        const hosting = hostingSettings(allowSpawn)
        if (hosting !== undefined) {
          await offerHosting(runtime.host, runtime.discovery.metadata)
          await runtime.scope.run(async () => await openHosting(runtime, hosting))
        }
        this.#carriers.add(runtime)
        const caller = this.#test?.runtime.rpc ?? runtime.rpc
        const actor = new LiveActor(runtime, caller, async (ended) => await this.#forget(ended))
        this.#actors.push(actor)
        // Like a service under joinMesh, it has no main function that would end with its scope.
        runtime.scope.onCancel((reason) =>
          queueMicrotask(() => void runtime.stop(reason).then(() => this.#remove(actor))),
        )
        await this.#untilAllKnow(`that '${name}' is there`, (known) =>
          hosting === undefined
            ? known(actor.id) !== undefined
            : known(actor.id)?.meta.groups?.includes(HOSTS_GROUP) === true,
        )
        return actor
      })
    } finally {
      this.#starting--
    }
  }

  #remove(ended: LiveActor): void {
    const at = this.#actors.indexOf(ended)
    if (at >= 0) this.#actors.splice(at, 1)
  }

  async #forget(ended: LiveActor): Promise<void> {
    this.#remove(ended)
    await this.#untilAllKnow(`that '${ended.name}' is gone`, (known) => known(ended.id) === undefined)
  }

  async #untilAllKnow(what: string, holds: (known: (id: string) => ActorRecord | undefined) => boolean): Promise<void> {
    const unaware = (): string[] =>
      this.#actors
        .filter(({ runtime }) => !runtime.scope.cancelled)
        .filter(({ runtime }) => !holds((id) => runtime.discovery.state.registry.get(id)))
        .map(({ name }) => name)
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
