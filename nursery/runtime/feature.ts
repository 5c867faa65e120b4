import type { ProfileName } from '../../discovery/records/profile.ts'
import type { Discovery } from '../../discovery/shell/discovery.ts'
import type { OwnMetadata } from '../../discovery/shell/own-metadata.ts'
import type { ActorEvents } from '../../node/actor/actor-events.ts'
import type { Actor } from '../../node/actor/current-actor.ts'
import type { HistoryWriter } from '../../node/history/history-writer.ts'
import type { OptionTypes } from '../../node/input/read-options.ts'
import type { Network } from '../../node/network/network.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { Guard } from '../../rpc/access/guard.ts'
import type { Target } from '../../rpc/caller/target.ts'
import type { Rpc } from '../../rpc/rpc.ts'
import type { Stats } from '../../rpc/stats/stats.ts'
import type { ActorRuntime } from './actor-runtime.ts'
import type { NetworkSettings, RuntimeOptions } from './runtime-options.ts'
import type { Teardown } from './teardown.ts'
import { RuntimeState } from './runtime-state.ts'
import type { ActorProcess } from '../process/actor-process.ts'
import type { ActorSpec, HostSelection } from '../process/actor-spec.ts'
import type { ServedBuiltin } from '../../rpc/functions/define-builtin.ts'

/**
 * An optional part of an actor, root or child. `startup/features.ts` lists them all.
 *
 * Every actor loads the declaration, so it imports the feature's code only when that is needed.
 *
 * `Options` are what users give to `run` and `joinMesh`. `Settings` are what one actor has: a root's come from its
 * options, and a child's from its parent. They are fields of the boot message, so their names are unique among all
 * features and do not change. Each is optional, because a parent may run the release before a feature's first.
 */
export interface Feature<
  Options extends object = object,
  Settings extends object = Options,
  Sent extends object = object,
> {
  /** The types of its options. */
  readonly options?: OptionTypes<Options>
  /** Runs before a root's options take any effect. The root waits for a returned promise. */
  beforeConfigure?(): Promise<void> | undefined
  /**
   * The options that a host has chosen for a root that it runs. The first feature that has any decides.
   *
   * @param mesh the root's option `mesh`, as the program has given it
   */
  hostDefaults?(mesh: string | undefined): HostDefaults | undefined
  /**
   * A root's settings; default its options as they are. It must open nothing.
   *
   * @throws InvalidArgument when options conflict
   */
  configure?(options: Options, root: RootFacts): Settings
  /**
   * The settings of a new child; default none.
   *
   * @param sent what the child's owner sent through `placement`, if the child is placed here from another host
   */
  inherit?(own: Settings, runtime: ActorRuntime, sent: Sent | undefined): Settings
  /**
   * The settings that replace the inherited ones, from a child's own options. `ActorOptions` must declare those.
   *
   * @throws InvalidArgument
   */
  configureChild?(options: Options & { readonly on?: unknown }): Settings | undefined
  /** How an owner's state reaches an actor on another host. Without it, that actor inherits only from the host's root. */
  readonly placement?: {
    /** Runs before an actor is placed, and throws if this actor must not place any. */
    check?(runtime: ActorRuntime): void
    /** Narrows the hosting roots to those that can run these modules. */
    narrow?(hosts: HostSelection, modules: ActorSpec['modules'], runtime: ActorRuntime): HostSelection
    /**
     * Runs for each host that is tried, before it is dialled for the order. The boot timeout does not run meanwhile, so
     * it must bound its own waits. Returns fields that are added to the order, or replace some of it.
     *
     * @throws InvalidArgument if no host will do; any other error moves on to the next host
     */
    prepare?(attempt: PlacementAttempt, runtime: ActorRuntime): Promise<object | undefined> | undefined
    /** Runs before the order goes to a host, and throws if that host will not do. */
    greet?(runtime: ActorRuntime, host: Target, signal: AbortSignal): Promise<void>
    /** The fields that the owner adds to the spawn order. @param child what a local child would inherit */
    send?(child: Settings, runtime: ActorRuntime): Sent
    /** Checks those fields in an order, which is untrusted. */
    read?(order: Readonly<Record<string, unknown>>): Sent
  }
  /** Its built-in functions, which every actor serves. See `defineBuiltin`. */
  readonly builtins?: readonly ServedBuiltin<ActorRuntime>[]
  /** The fields that it adds to the actor's vitals. They are polled often, so it must answer quickly. */
  vitals?(runtime: ActorRuntime): Promise<object> | undefined
  /** The fields that it adds to the actor's tree. */
  tree?(runtime: ActorRuntime): object | undefined
  /** Why `/readyz` must fail although the root has joined; undefined if it need not. */
  whyNotServing?(runtime: ActorRuntime): Promise<string | undefined> | undefined
  /** Runs before the actor's libp2p node starts. Returns hooks if the feature takes part in this actor's life. */
  start?(
    settings: Settings,
    actor: StartingActor,
  ): Promise<FeatureHooks | false | undefined> | FeatureHooks | false | undefined
  /** Runs in an actor with a set-up function, after that and before it takes calls. If it throws, the set-up fails. */
  afterSetup?(runtime: ActorRuntime): void
  /** Runs in a child whose boot has failed, and may reword the failure before the parent gets it. */
  bootFailed?(settings: Settings, failure: BootFailure): Promise<BootFailure>
  /** Further data for the history's `spawned` entry. @param child its settings, or its order if it is on another host */
  spawned?(child: Settings | Sent): object | undefined
  /** Runs in the owner when a child has booted, before its set-up function and before any caller has its portal. */
  childReady?(child: ReadyChild<Settings>, runtime: ActorRuntime): Promise<void> | undefined
}

export interface BootFailure {
  readonly error: unknown
  /** The URL of the module that was being imported. */
  readonly module: string | undefined
  /** Follows the error's message, in place of the usual advice. */
  readonly advice?: string | undefined
}

/** An actor that is about to be placed on one host. */
export interface PlacementAttempt {
  readonly spec: ActorSpec
  readonly host: Target
  /** Aborts when the actor is no longer wanted. */
  readonly signal: AbortSignal
}

/** Any options of `run` and `joinMesh`. The program's own replace them. Those listed here have a further rule. */
export interface HostDefaults {
  /** The program's groups are added to these. */
  readonly groups: readonly string[]
  /** Also says that the host itself keeps a history. */
  readonly history: boolean
}

/** What a feature may know of a root when it reads its options. */
export interface RootFacts {
  readonly isResident: boolean
  /** Whether it runs in a deployed folder whose host keeps a history. */
  readonly hasRecordingHost: boolean
  /** @throws GreenroomError `ONLY_A_GUEST` if the root is a guest, which the mesh cannot reach */
  refuseInGuest(option: string): void
  /** @param needs begins the message, such as `grants need` @throws InvalidArgument in a private mesh */
  requireNamedMesh(option: string, needs: string): void
}

/** An actor before its libp2p node starts. */
export interface StartingActor {
  readonly options: RuntimeOptions
  /** Runs when the start fails or the actor stops. */
  readonly teardown: Teardown
}

/** An actor that has a libp2p node, but that nobody can find yet. */
export interface BootingActor extends StartingActor {
  readonly scope: CancelScope
  readonly self: Target
  readonly events: ActorEvents
  readonly stats: Stats
}

/** An actor that can call others, but that nobody can find yet. */
export interface ServingActor extends StartingActor {
  readonly scope: CancelScope
  readonly network: Network
  readonly rpc: Rpc
}

interface ReadyChild<Settings> {
  readonly target: Target
  readonly process: ActorProcess
  readonly settings: Settings
}

/**
 * A feature's part in one actor's boot. The hooks run in the order in which they stand here, and each of them for all
 * features in the order of their list. If one throws, the start fails. A hook registers its teardown with `atEnd`.
 */
export interface FeatureHooks {
  /** Settings for the libp2p node. */
  readonly network?: NetworkSettings
  /** Properties of the public actor. */
  readonly actor?: Partial<Actor>
  /** Makes the writer of the actor's history. */
  openHistory?(actor: BootingActor): HistoryWriter
  /** Makes the guard that decides on requests, from the first one on. */
  openGuard?(): Promise<Guard | undefined>
  /** Runs when the actor can serve calls, before its modules load. It may return a replacement for `rpc`. */
  afterServe?(rpc: Rpc, actor: BootingActor): Promise<Rpc> | undefined | void
  /** Replaces the default profile. Once a feature has chosen one, no later feature is asked. */
  chooseProfile?(actor: ServingActor): Promise<ProfileName | undefined> | ProfileName | undefined
  /** Runs before the actor's first record is published. */
  beforeAnnounce?(network: Network, metadata: OwnMetadata): Promise<void> | void
  /** Runs before discovery has its first event. */
  onDiscovery?(discovery: Discovery): void
  /** Runs as soon as the runtime exists, before any other code can use it. */
  attach?(runtime: ActorRuntime): void
  /** Runs before the actor waits for its first sync with the mesh. */
  beforeJoin?(runtime: ActorRuntime): Promise<void> | void
  /** Runs after that sync, while calls of built-in functions still wait. */
  afterSync?(runtime: ActorRuntime): Promise<void> | void
  /** Runs when the actor is complete, before the program continues or the parent learns of it. */
  afterJoin?(runtime: ActorRuntime): Promise<void> | void
  /** The address of the relay at which new children listen, if this feature chooses one. */
  relayForChildren?(): string | undefined
  onAddressChange?(): void
}

/** The features of each running actor. */
const listed = new RuntimeState<readonly Feature[]>()

export function setFeatures(runtime: ActorRuntime, features: readonly Feature[]): void {
  listed.set(runtime, features)
}

export function featuresOf(runtime: ActorRuntime): readonly Feature[] {
  return listed.of(runtime) ?? []
}

/** Merges the fields that the features contribute. */
export function fromFeatures(runtime: ActorRuntime, fields: (feature: Feature) => object | undefined): object {
  return Object.assign({}, ...featuresOf(runtime).map(fields)) as object
}

/** The features' settings from the options of a child. @throws InvalidArgument */
export function childSettings(runtime: ActorRuntime, options: object): object {
  return fromFeatures(runtime, (feature) => feature.configureChild?.(options))
}

/** What the features add to a child's `spawned` entry. */
export function spawnedData(runtime: ActorRuntime, child: object): object {
  return fromFeatures(runtime, (feature) => feature.spawned?.(child))
}

/**
 * An actor's settings of one feature. The feature only selects their type, because all settings are fields of one object.
 *
 * Code that the feature's declaration imports cannot import it back, so it takes its settings as an argument.
 */
export function settingsOf<Options extends object, Settings extends object, Sent extends object>(
  actor: { readonly options: object },
  _feature: Feature<Options, Settings, Sent>,
): Settings {
  return actor.options as Settings
}
