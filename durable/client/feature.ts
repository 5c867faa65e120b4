// Every actor loads this file, so it imports only the types of the implementation.
import { guestEntities } from '../../features/gateway/guest-entities.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Feature } from '../../nursery/runtime/feature.ts'
import { LazyState } from '../../nursery/runtime/runtime-state.ts'
import { serve } from '../../rpc/functions/define-builtin.ts'
import {
  ENTITY_CHANGED,
  ENTITY_FEED,
  ENTITY_MARK,
  ENTITY_PROBE,
  ENTITY_QUEUE,
  ENTITY_STORES,
  ENTITY_TIMERS,
} from '../kind/builtins.ts'
import { kinds } from '../kind/kind.ts'
import type { FeedChange, FeedNews } from '../kind/protocol.ts'
import { replicaState } from '../replica/replica-state.ts'
import { recall, rememberStores } from '../routing/store-memory.ts'
import { haltForCheck, isBeingChecked } from '../workflow/check/trial-channel.ts'
import type { EntityClient } from './client.ts'
import type { GatewayEntities } from './gateway-entities.ts'

export const entityClients: LazyState<EntityClient> = new LazyState(
  async () => (await import('./client.ts')).EntityClient,
)

const gatewayEntities = new LazyState<GatewayEntities, [EntityClient]>(
  async () => (await import('./gateway-entities.ts')).GatewayEntities,
)

/** Serves the kinds of entities that are among an actor's modules. */
export const entities: Feature = {
  beforeConfigure: () => (isBeingChecked() ? haltForCheck() : undefined),
  builtins: [
    serve(ENTITY_FEED, serveFeed),
    serve(ENTITY_PROBE, serveProbe),
    serve(ENTITY_MARK, (runtime: ActorRuntime, peer, id) => replicaState.of(runtime)?.hasMark(peer, id) ?? null),
    serve(ENTITY_STORES, ({ options }: ActorRuntime, _peer, names) =>
      Array.fromAsync(names, (kind) => recall(options.mesh, kind)),
    ),
    serve(
      ENTITY_TIMERS,
      (runtime: ActorRuntime, peer, news) => replicaState.of(runtime)?.receiveTimerNotices(peer, news) ?? false,
    ),
    serve(ENTITY_CHANGED, (runtime: ActorRuntime, _peer, paths) =>
      replicaState.of(runtime)?.receiveChangeNotices(paths),
    ),
    serve(ENTITY_QUEUE, (runtime: ActorRuntime, peer, news) => replicaState.of(runtime)?.takeHints(peer, news)),
  ],
  start: (_, actor) => ({ onDiscovery: rememberStores(actor), attach: offerToGateways, afterSync: serveKinds }),
  afterSetup: (runtime) => replicaState.of(runtime)?.join(),
  vitals: (runtime) => replicaState.of(runtime)?.vitals(),
}

function offerToGateways(runtime: ActorRuntime): void {
  guestEntities.set(runtime, async () => await gatewayEntities.load(runtime, await entityClients.load(runtime)))
}

function serveFeed(
  runtime: ActorRuntime,
  _peer: string,
  functionId: string,
  changes: unknown,
): AsyncIterable<FeedNews> {
  const replica = replicaState.of(runtime)
  if (replica === undefined) throw new InvalidArgument(`${runtime.self.name} serves no entities`)
  return replica.feed(functionId, changes as AsyncIterable<readonly FeedChange[]>)
}

async function serveProbe(runtime: ActorRuntime, _peer: string, probe: unknown): Promise<void> {
  const replica = replicaState.of(runtime)
  if (replica === undefined) return
  const { probesOf } = await import('../replica/cycles.ts')
  const { directory } = await entityClients.load(runtime)
  probesOf(directory).receive(probe, (path) => replica.waitsOf(path))
}

async function serveKinds(runtime: ActorRuntime): Promise<void> {
  const { discovery, self, scope, options } = runtime
  const served = (discovery.state.registry.get(self.id)?.modules ?? []).flatMap((name) => kinds.get(name) ?? [])
  if (served.length === 0) return
  const { Replica } = await import('../replica/replica.ts')
  const replica = await scope.run(async () => {
    const { directory } = await entityClients.load(runtime)
    return await Replica.open(runtime, served, directory)
  })
  replicaState.set(runtime, replica)
  if (options.hasSetup !== true) replica.join()
}
