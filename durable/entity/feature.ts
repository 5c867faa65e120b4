// Every actor loads this file, so it imports only the types of the implementation.
import { guestEntities } from '../../features/gateway/guest-entities.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Feature } from '../../nursery/runtime/feature.ts'
import { LazyState, RuntimeState } from '../../nursery/runtime/runtime-state.ts'
import { serve } from '../../rpc/functions/define-builtin.ts'
import { ENTITY_CHANGED, ENTITY_FEED, ENTITY_MARK, ENTITY_PROBE, ENTITY_TIMERS, ENTITY_WAITS } from './builtins.ts'
import type { EntityClient } from './client/client.ts'
import type { GatewayEntities } from './client/gateway-entities.ts'
import type { EntityHost } from '../replica/replica.ts'
import { kinds } from './kind.ts'
import type { FeedChange, FeedNews } from './protocol.ts'

/** Set in an actor that serves entities. */
export const entityHosts: RuntimeState<EntityHost> = new RuntimeState()

export const entityClients: LazyState<EntityClient> = new LazyState(
  async () => (await import('./client/client.ts')).EntityClient,
)

const gatewayEntities = new LazyState<GatewayEntities, [EntityClient]>(
  async () => (await import('./client/gateway-entities.ts')).GatewayEntities,
)

/** Serves the kinds of entities that are among an actor's modules. */
export const entities: Feature = {
  builtins: [
    serve(ENTITY_WAITS, (runtime: ActorRuntime, _peer, path) => entityHosts.of(runtime)?.waitsOf(path) ?? []),
    serve(ENTITY_FEED, serveFeed),
    serve(ENTITY_PROBE, serveProbe),
    serve(ENTITY_MARK, (runtime: ActorRuntime, peer, id) => entityHosts.of(runtime)?.hasMark(peer, id) ?? null),
    serve(ENTITY_TIMERS, (runtime: ActorRuntime, peer, news) => entityHosts.of(runtime)?.takeNews(peer, news) ?? false),
    serve(ENTITY_CHANGED, (runtime: ActorRuntime, _peer, paths) => entityHosts.of(runtime)?.takeChanges(paths)),
  ],
  start: () => ({ attach: offerToGateways, afterSync: serveKinds }),
  afterSetup: (runtime) => entityHosts.of(runtime)?.join(),
  vitals: (runtime) => entityHosts.of(runtime)?.vitals(),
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
  const host = entityHosts.of(runtime)
  if (host === undefined) throw new InvalidArgument(`${runtime.self.name} serves no entities`)
  return host.feed(functionId, changes as AsyncIterable<readonly FeedChange[]>)
}

async function serveProbe(runtime: ActorRuntime, _peer: string, probe: unknown): Promise<void> {
  const host = entityHosts.of(runtime)
  if (host === undefined) return
  const { receiveProbe } = await import('../replica/cycles.ts')
  receiveProbe(await entityClients.load(runtime), probe, (path) => host.waitsOf(path))
}

async function serveKinds(runtime: ActorRuntime): Promise<void> {
  const { discovery, self, scope, options } = runtime
  const served = (discovery.state.registry.get(self.id)?.modules ?? []).flatMap((name) => kinds.get(name) ?? [])
  if (served.length === 0) return
  const { EntityHost } = await import('../replica/replica.ts')
  const host = await scope.run(async () => await EntityHost.open(runtime, served, await entityClients.load(runtime)))
  entityHosts.set(runtime, host)
  if (options.hasSetup !== true) host.join()
}
