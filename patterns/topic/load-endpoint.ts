import { CancelScope, outsideScopes } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { provideTopicBuiltins } from '../../nursery/runtime/topic-builtins.ts'
import type { Endpoint } from './endpoint.ts'

/** An actor's endpoint, whose code is imported at the first use of a topic. */
interface LazyEndpoint {
  /** Resolves when the endpoint can serve other actors. */
  readonly created: Promise<Endpoint>
  /** Resolves when the subscribers in the mesh are known. */
  readonly ready: Promise<Endpoint>
  /** Set just before the callbacks of `ready` run, so no message overtakes those that wait there. */
  endpoint?: Endpoint
}

const endpoints = new WeakMap<ActorRuntime, LazyEndpoint>()

export function loadEndpoint(runtime: ActorRuntime): LazyEndpoint {
  return endpoints.get(runtime) ?? outsideScopes(() => start(runtime))
}

function start(runtime: ActorRuntime): LazyEndpoint {
  // A stopping actor may have run its exit handlers. Its endpoint flushes every message instead.
  if (!runtime.scope.cancelled) runtime.actor.onExit(async () => await (await ready).flushAtExit())
  // Sending goes on during the actor's clean-up.
  const scope = CancelScope.beside(runtime.scope)
  runtime.discovery.life.onCancel((reason) => scope.cancel(reason))
  const created = scope.run(async () => new (await import('./endpoint.ts')).Endpoint(runtime, scope))
  const ready = created.then(async (endpoint) => {
    await endpoint.router.ready
    return endpoint
  })
  const lazy: LazyEndpoint = { created, ready }
  ready.then((endpoint) => (lazy.endpoint = endpoint)).catch(() => {})
  endpoints.set(runtime, lazy)
  return lazy
}

provideTopicBuiltins((runtime) => ({
  publish: async (_peer, batches, flush) => await (await loadEndpoint(runtime).ready).publishForPeer(batches, flush),
  async *subscribe(_peer, name) {
    yield* (await loadEndpoint(runtime).ready).subscribeForPeer(name)
  },
  topicInterest: async (peer, role, interests) => {
    // A root whose tree uses no topic loads nothing. It greets the other roots when that changes.
    if (role !== 'child' && !endpoints.has(runtime)) return null
    return await (await loadEndpoint(runtime).created).router.onInterest(peer, role, interests)
  },
  topicDeliver: async (peer, deliveries) =>
    await (await loadEndpoint(runtime).created).router.onDeliver(peer, deliveries),
}))
