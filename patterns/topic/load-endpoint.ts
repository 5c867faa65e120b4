import { NotGranted } from '../../node/errors/errors.ts'
import { CancelScope, outsideScopes } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { RuntimeState } from '../../nursery/runtime/runtime-state.ts'
import type { Endpoint } from './endpoint.ts'
import { grantsOfActor } from '../../features/grants/lazy-grants.ts'
import { gatewayLinkOf } from '../../features/guest/feature.ts'
import { type ResultOf, serve, type ServedBuiltin } from '../../rpc/functions/define-builtin.ts'
import {
  PUBLISH,
  SUBSCRIBE,
  TOPIC_DELIVER,
  TOPIC_INTEREST,
  TOPIC_MISSING_ROUTES,
  TOPIC_PUBLISHER,
  TOPIC_REFUSED,
} from './builtins.ts'
import { answerPublisher } from './answer-publisher.ts'
import { readTopicName } from './topic-name.ts'

/** An actor's endpoint, whose code is imported at the first use of a topic. */
interface LazyEndpoint<E = Endpoint> {
  readonly ready: Promise<E>
  /** Set just before the callbacks of `ready` run, so no message overtakes those that wait there. */
  endpoint?: E
}

const endpoints = new RuntimeState<LazyEndpoint>()
const guestEndpoints = new RuntimeState<LazyEndpoint<OwnEndpoint>>()

/** The part of an endpoint that an actor uses for its own messages. */
type OwnEndpoint = Pick<Endpoint, 'publish' | 'flush' | 'flushAtExit' | 'subscribe'>

export function loadOwnEndpoint(runtime: ActorRuntime): LazyEndpoint<OwnEndpoint> {
  if (gatewayLinkOf(runtime) === undefined) return loadEndpoint(runtime)
  return guestEndpoints.of(runtime) ?? outsideScopes(() => start(runtime, guestEndpoints, createGuestEndpoint))
}

function loadEndpoint(runtime: ActorRuntime): LazyEndpoint {
  const grants = grantsOfActor(runtime)
  // Topics pass through the root, and an open one would let every member read and write them.
  if (grants.state?.trustsRoot === false && grants.isRequired)
    throw new NotGranted(
      undefined,
      "this actor requires grants, but its hosting root does not, so it cannot use topics: start that root with '--grants required', or call the actor's owner",
    )
  return endpoints.of(runtime) ?? outsideScopes(() => start(runtime, endpoints, createEndpoint))
}

async function createEndpoint(runtime: ActorRuntime, scope: CancelScope): Promise<Endpoint> {
  return new (await import('./endpoint.ts')).Endpoint(runtime, scope)
}

async function createGuestEndpoint(runtime: ActorRuntime, scope: CancelScope): Promise<OwnEndpoint> {
  return new (await import('./guest-endpoint.ts')).GuestEndpoint(runtime, gatewayLinkOf(runtime)!, scope)
}

function start<E extends OwnEndpoint>(
  runtime: ActorRuntime,
  started: RuntimeState<LazyEndpoint<E>>,
  create: (runtime: ActorRuntime, scope: CancelScope) => Promise<E>,
): LazyEndpoint<E> {
  const flush = async (): Promise<void> => await (await ready).flushAtExit()
  const participant = { outbox: { label: 'sending topic messages', flush } }
  runtime.drain.participants.add(participant)
  // Sending goes on during the actor's clean-up.
  const scope = CancelScope.beside(runtime.scope)
  const unlink = runtime.discovery.life.onCancel((reason) => scope.cancel(reason))
  const ready = scope.run(create, runtime, scope)
  const lazy: LazyEndpoint<E> = { ready }
  ready
    .then((endpoint) => {
      lazy.endpoint = endpoint
    })
    .catch(() => {})
  started.set(runtime, lazy)
  // Loading needs a free file descriptor, so the next use tries again.
  ready.catch(() => {
    started.delete(runtime)
    runtime.drain.participants.delete(participant)
    unlink()
    scope.close()
  })
  return lazy
}

export const topicBuiltins: readonly ServedBuiltin<ActorRuntime>[] = [
  serve(PUBLISH, async (runtime, peer, publications, flush) => {
    return await (await loadEndpoint(runtime).ready).publishForPeer(peer, publications, flush)
  }),
  serve(SUBSCRIBE, async function* (runtime, peer, name) {
    for await (const item of (await loadEndpoint(runtime).ready).subscribeForPeer(name)) {
      // An open root may have received its first grant since the call began.
      grantsOfActor(runtime).loaded?.guard.require(peer, `subscribe ${String(name).normalize()}`)
      yield item as ResultOf<typeof SUBSCRIBE>
    }
  }),
  serve(TOPIC_MISSING_ROUTES, async (runtime, _peer, name) => {
    const endpoint = await endpoints.of(runtime)?.ready
    return endpoint?.router.explainMissingPublishers?.(readTopicName(name)) ?? []
  }),
  serve(TOPIC_INTEREST, async (runtime, peer, role, interests) => {
    // A root whose tree uses no topic loads nothing. It greets the publishers of its topics when that changes.
    if (role !== 'child' && endpoints.of(runtime) === undefined) return null
    return await (await loadEndpoint(runtime).ready).router.onInterest(peer, role, interests)
  }),
  serve(TOPIC_PUBLISHER, async (runtime, peer, publisher, record, route) => {
    const subscribes = async (): Promise<boolean> => {
      const endpoint = await endpoints.of(runtime)?.ready
      return (await endpoint?.router.onPublisher?.(publisher)) === true
    }
    return await answerPublisher(runtime, peer, { publisher, record, route }, subscribes)
  }),
  serve(TOPIC_DELIVER, async (runtime, peer, deliveries) => {
    return await (await loadEndpoint(runtime).ready).router.onDeliver(peer, deliveries)
  }),
  serve(TOPIC_REFUSED, async (runtime, peer, right, message) => {
    const endpoint = await endpoints.of(runtime)?.ready
    endpoint?.router.onRefused(peer, right, message)
  }),
]
