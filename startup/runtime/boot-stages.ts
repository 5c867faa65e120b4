import { profiles } from '../../discovery/records/profile.ts'
import { readKeptOffset } from '../../discovery/seeds/kept-values.ts'
import { followRootRelay } from '../../discovery/seeds/root-relay.ts'
import { watchAddresses } from '../../discovery/seeds/watch-addresses.ts'
import type { Discovery } from '../../discovery/shell/discovery.ts'
import { type EarlyStream, openEarly } from '../../discovery/shell/neighbours.ts'
import { OwnMetadata } from '../../discovery/shell/own-metadata.ts'
import { startDiscovery } from '../../discovery/shell/shell.ts'
import { ActorEvents } from '../../node/actor/actor-events.ts'
import { type Actor, becomeActor } from '../../node/actor/current-actor.ts'
import { ExitHandlers } from '../../node/actor/exit-handlers.ts'
import { areaLog, nameLogs } from '../../node/actor/log.ts'
import { ProcessMeter } from '../../node/actor/process-meter.ts'
import { describeError } from '../../node/errors/errors.ts'
import type { NetworkOptions } from '../../node/network/network-options.ts'
import { type Network, startNetwork } from '../../node/network/network.ts'
import { type CancelScope, setOwner, setProcessScope } from '../../node/scopes/cancel-scope.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { type Rpc, startRpc } from '../../rpc/rpc.ts'
import { serveInstances } from '../../rpc/functions/exposed.ts'
import { serveCopies } from '../../rpc/functions/module-copies.ts'
import { Stats } from '../../rpc/stats/stats.ts'
import { Observation } from '../../nursery/events/observation.ts'
import { type ActorRuntime, setCurrentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { CancelRequests, escalateUnacknowledgedCancels } from '../../nursery/runtime/cancel-requests.ts'
import type { FeatureHooks } from '../../nursery/runtime/feature.ts'
import type { RuntimeOptions } from '../../nursery/runtime/runtime-options.ts'
import type { Teardown } from '../../nursery/runtime/teardown.ts'
import { findTracing, watchElections } from '../../nursery/runtime/telemetry.ts'
import type { Builtins } from '../../rpc/functions/builtins.ts'

/** The context that all stages share. `start-runtime.ts` runs them in order. */
export interface Boot {
  readonly options: RuntimeOptions
  readonly hooks: readonly FeatureHooks[]
  readonly builtins: Builtins
  /** The actor's top cancel scope. */
  readonly scope: CancelScope
  readonly teardown: Teardown
}

/** The parts of an actor that need no other actor. */
export interface LocalActor extends Pick<
  ActorRuntime,
  'network' | 'actor' | 'self' | 'root' | 'events' | 'observation' | 'meter' | 'history'
> {
  readonly stats: Stats
  readonly metadata: OwnMetadata
  readonly exits: ExitHandlers
  readonly setAddresses: (addresses: readonly string[]) => void
}

export interface Calls {
  readonly rpc: Rpc
  readonly cancels: CancelRequests
  /** The namespaces that are known before any module is loaded. */
  readonly namespaces: readonly string[]
}

/** Starts the libp2p node, or takes over one that is already running. */
export async function openNetwork({ options, hooks, teardown }: Boot): Promise<Network> {
  const { identity, secrets, relay, parent } = options
  const settings: NetworkOptions = {
    ...options.network,
    identity,
    secret: secrets,
    relay,
    gossips: parent === undefined,
  }
  for (const hook of hooks) Object.assign(settings, hook.network)
  const network = options.runningNetwork ?? (await startNetwork(settings))
  teardown.add(() => network.stop())
  return network
}

/** Creates the object that `currentActor()` returns, with its logs, events and counters. */
export function createActor(boot: Boot, network: Network): LocalActor {
  const { options, hooks, scope, teardown } = boot
  const { name, identity } = options
  const statespace = { ...options.statespace }
  const exits = new ExitHandlers()
  let addresses: readonly string[] = network.addresses()
  const self: Target = {
    name,
    id: identity.peerId,
    get addresses() {
      return addresses
    },
  }
  const stats = new Stats()
  const metadata = new OwnMetadata(options.metadata)
  const actor: Actor = {
    name,
    id: self.id,
    get addresses() {
      return addresses
    },
    statespace,
    get signal() {
      return scope.signal
    },
    get tags() {
      return metadata.value.tags ?? []
    },
    get groups() {
      return metadata.value.groups ?? []
    },
    get version() {
      return metadata.value.version
    },
    setTags: (tags) => metadata.setTags(tags),
    metricsUrl: undefined,
    log: areaLog('actor'),
    stats: () => stats.read(),
    onExit: (release) => exits.add(release),
  }
  for (const hook of hooks) Object.assign(actor, hook.actor)
  if (options.sharesProcess === true) setOwner(scope, name)
  else teardown.add(setProcessScope(scope, name))
  teardown.add(becomeActor(actor, scope))
  const events = new ActorEvents(self)
  const observation = new Observation(events, nameLogs(name, self.id, scope))
  const history = hooks.find((hook) => hook.openHistory !== undefined)?.openHistory?.({ ...boot, self, events, stats })
  const meter = new ProcessMeter(options.isThread === true)
  teardown.add(() => meter.close())

  const root = options.root ?? self.id
  const setAddresses = (now: readonly string[]): void => {
    addresses = now
  }
  return { network, actor, self, root, events, observation, history, meter, stats, metadata, exits, setAddresses }
}

export async function serveCalls(boot: Boot, local: LocalActor): Promise<Calls> {
  const { options, hooks, scope, teardown } = boot
  const { network, self, stats, events, observation } = local
  const { treeKey, stacks } = options
  const namespaces = options.modules.flatMap(({ namespace }) => namespace ?? [])
  teardown.add(serveCopies(options.modules))
  teardown.add(serveInstances(options.modules, scope))
  const cancels = new CancelRequests({ options, scope, self, events, observation })
  const rpc: Rpc = await startRpc({
    guard: await hooks.find((hook) => hook.openGuard !== undefined)?.openGuard?.(),
    network,
    self,
    scope,
    namespaces,
    treeKey,
    stacks,
    stats,
    builtins: boot.builtins,
    onCancelActor: (request, peer) => cancels.receive(rpc, request, peer),
  })
  teardown.add(() => rpc.close())
  if (options.hasSetup === true) rpc.holdCalls()
  let used = rpc
  for (const hook of hooks) used = (await hook.afterServe?.(used, { ...boot, self, events, stats })) ?? used
  return { rpc: used, cancels, namespaces }
}

/** Dials a child's parent and owner without waiting. A failed dial is repeated when the connection is needed. */
export function dialParent({ options: { early, parent, owner } }: Boot, network: Network): EarlyStream | undefined {
  const stream = early ?? (parent && openEarly(network, parent.id, parent.addresses))
  if (owner !== undefined) network.connect(owner.id, owner.addresses).catch(() => {})
  return stream
}

/** Imports a child's modules. Returns the namespaces that the actor serves. */
export async function loadModules(
  { options, teardown }: Boot,
  { self }: LocalActor,
  calls: Calls,
): Promise<readonly string[]> {
  if (options.load === undefined) return calls.namespaces
  const namespaces = await options.load(self)
  teardown.add(serveCopies(namespaces.map((namespace) => ({ namespace }))))
  for (const namespace of namespaces) calls.rpc.allow(namespace)
  // A module may have registered a tracing SDK.
  await findTracing()
  return namespaces
}

/** Returns the boot with the profile that a feature chooses. No earlier stage may read the profile. */
export async function chooseProfile(boot: Boot, { network }: LocalActor, { rpc }: Calls): Promise<Boot> {
  for (const hook of boot.hooks) {
    const profile = await hook.chooseProfile?.({ ...boot, network, rpc })
    if (profile !== undefined) return { ...boot, options: { ...boot.options, profile } }
  }
  return boot
}

/** Starts discovery. From here on, other actors can find and call this one. */
export async function announceActor(
  { options, hooks, scope, teardown }: Boot,
  { network, self, root, metadata }: LocalActor,
  { rpc, cancels }: Calls,
  namespaces: readonly string[],
  early: EarlyStream | undefined,
): Promise<Discovery> {
  const { identity, secrets } = options
  const discovery = await startDiscovery({
    network,
    identity,
    rpc,
    scope,
    self,
    root,
    mesh: options.mesh,
    parent: options.parent,
    parentInc: options.parentInc,
    early,
    answer: options.answer,
    modules: namespaces,
    metadata,
    profile: profiles[options.profile],
    secret: options.files && (() => secrets.newest),
    quorum: options.quorum,
    election: options.election,
    keptOffset: options.files && (await readKeptOffset(options.files.termOffset)),
    rendezvous: options.files?.rendezvous,
    join: options.join,
    remembered: options.remembered,
    searches: options.searches,
    waitsBriefly: options.waitsBriefly,
    mayHaveRival: options.mayHaveRival,
    onCreated: (created) => {
      for (const hook of hooks) hook.onDiscovery?.(created)
      if (options.isWarmUp !== true) teardown.add(watchElections(created))
    },
  })
  teardown.add(() => discovery.close())
  cancels.discovery = discovery
  if (options.banned.length > 0) discovery.ban(options.banned)
  return discovery
}

/** Makes the runtime available to nurseries. A child also starts to follow its root's relay. */
export function activateRuntime({ options, teardown }: Boot, runtime: ActorRuntime): void {
  const { network, discovery } = runtime
  if (options.root !== undefined)
    teardown.add(followRootRelay(network, discovery, options.root, (options.warm ?? options).relay))
  teardown.add(setCurrentRuntime(runtime))
  escalateUnacknowledgedCancels(runtime)
}

/** Publishes the actor's addresses whenever they change. */
export function followAddresses({ options, hooks, teardown }: Boot, runtime: ActorRuntime): void {
  const { network, discovery, self } = runtime
  const onChange = (addresses: readonly string[]): void => {
    runtime.publishAddresses(addresses).catch((error: unknown) => {
      areaLog('nursery').warn(`could not publish the new addresses of ${self.name}: ${describeError(error)}`)
    })
    for (const hook of hooks) hook.onAddressChange?.()
  }
  const isOpen = Boolean(options.network?.relays)
  teardown.add(watchAddresses(network, discovery, self.addresses, isOpen, onChange))
}
