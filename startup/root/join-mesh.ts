import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Actor } from '../../node/actor/current-actor.ts'
import { Cancelled } from '../../node/errors/errors.ts'
import { readOptions } from '../../node/input/read-options.ts'
import { MESH_OPTIONS, type MeshOptions } from './mesh-options.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { whyNotReady } from '../../nursery/runtime/readiness.ts'
import { ignoreUnhandledCancellations } from '../../node/scopes/unhandled-cancels.ts'
import { loadRootConfig } from './root-config.ts'
import { startRoot } from './start-root.ts'
import { joinedActors } from '../../rpc/functions/intercept.ts'

/** An actor that is embedded in a service. Disposing of it calls {@link leave}. */
export interface JoinedMesh extends AsyncDisposable {
  readonly actor: Actor
  /** True until the actor stops, also during a drain. It is for a liveness probe, as `/healthz` of the option `metrics` is. */
  readonly isAlive: boolean
  /**
   * Whether the actor has joined, and has not begun to drain or leave. It is for a readiness probe, as `/readyz` is.
   *
   * A root that started alone is ready, because it may be the first. A new root is not ready while at least half
   * of those behind the names in `join` refuse its secret, or if the mesh has just replaced that secret. A partition does not change the value.
   *
   * @example
   * ```ts
   * import { createServer } from 'node:http'
   *
   * const mesh = await joinMesh({ mesh: 'studio' })
   * createServer((_request, response) => response.writeHead(mesh.isReady ? 200 : 503).end()).listen(3000)
   * ```
   */
  readonly isReady: boolean
  /**
   * Connects to roots that the application has found, for example in Consul. It takes what the option `join` takes: an
   * address, a list of them, or an invitation. Both sides need the same `mesh` and secret.
   *
   * It resolves when this root has synced with one of them, so that look-ups find their actors. The other addresses
   * then get 500 ms more. Unlike `join`, it dials each address once.
   *
   * Until it connects, a root without `join` is a mesh of its own, and grants its own claims. The two meshes then merge
   * as after a partition. So connect before you claim.
   *
   * @throws InvalidArgument when an address is invalid, the invitation is for another mesh, or this mesh is private
   * @throws GreenroomError `MESH_UNREACHABLE`, with the reason for each address, when all have failed or lead to this
   *   root, or after 20 s; `MESH_NAME_IN_USE` when this machine founded the mesh with another secret than the
   *   invitation's; `ONLY_A_GUEST` in a guest
   * @throws Cancelled when the caller's scope is cancelled, or this actor has left
   * @example
   * ```ts
   * await using mesh = await joinMesh({ mesh: 'studio', listen: [':4001'], profile: 'lan' })
   * await mesh.connect('10.0.0.7:4001')
   * ```
   */
  connect(join: string | readonly string[]): Promise<void>
  /**
   * Ends the actor in order: its plain calls and `onExit` handlers have 10 s to finish. With a `drainMs` it drains first,
   * and `drainMs: 0` cancels its calls at once. The process keeps running and may join again. Later calls wait too.
   *
   * @throws GreenroomError `CLEAN_UP_CUT_OFF` if the handlers have not finished in time
   */
  leave(): Promise<void>
  /**
   * Resolves with the reason once the actor has left the mesh, after `leave()` or a remote cancel such as `greenroom
   * cancel`. The process keeps running in both cases.
   */
  readonly left: Promise<Cancelled>
}

/**
 * Starts a root actor inside an existing service, without handling signals or exiting the process as `run` does.
 *
 * An actor that another member cancels leaves without draining. Until the process joins again, functions that need an
 * actor throw `NO_ACTOR`. Unlike under `run`, an unhandled rejection that a cancel has caused is ignored only while the
 * actor leaves, so add a `catch`.
 *
 * Call it at start-up, and not inside a request. Served functions, entities and workflows see each `AsyncLocalStorage` as
 * it was at this call, so they would all see that request's values. To join lazily, take `AsyncLocalStorage.snapshot()`
 * at start-up, and join inside it.
 *
 * systemd sends SIGTERM to all processes of a service. If your server needs its child actors while it finishes its last
 * requests, set `KillMode=mixed`, so that only the main process gets the signal.
 *
 * @throws InvalidArgument when an option is invalid
 * @throws GreenroomError `ALREADY_RUNNING` while this process is an actor
 * @example
 * ```ts
 * await using mesh = await joinMesh({ mesh: 'demo', name: 'web' })
 * console.log(`${mesh.actor.name} is up`)
 * ```
 */
export async function joinMesh(options: MeshOptions = {}): Promise<JoinedMesh> {
  const config = await loadRootConfig(readOptions('joinMesh', options, MESH_OPTIONS))
  const runtime = await startRoot(config)
  const { actor, scope } = runtime
  const left = Promise.withResolvers<Cancelled>()
  // A service has no main function whose end would stop the actor. The microtask avoids re-entering `stop` from
  // `leave()`.
  scope.onCancel((reason) => queueMicrotask(() => left.resolve(stop(runtime, reason))))
  const leave = async (): Promise<void> => {
    joinedActors.delete(actor)
    const reason = new Cancelled(actor.name, 'the service left the mesh')
    await (runtime.drain.isWanted ? runtime.drain.run() : runtime.drain.finish(reason))
    await runtime.stop(reason)
    await left.promise
    runtime.assertCleanedUp()
  }
  const connect = async (join: unknown): Promise<void> => {
    const { connectMesh } = await import('../../features/joining/connect-mesh.ts')
    await connectMesh(runtime, config.features.guest, join)
  }
  return {
    actor,
    get isAlive() {
      return !scope.cancelled
    },
    get isReady() {
      return joinedActors.has(actor) && whyNotReady(runtime) === undefined
    },
    connect,
    leave,
    left: left.promise,
    [Symbol.asyncDispose]: leave,
  }
}

/** The stop cancels whatever served calls have left behind, such as a sleep. That must not end the service's process. */
async function stop(runtime: ActorRuntime, reason: Cancelled): Promise<Cancelled> {
  joinedActors.delete(runtime.actor)
  const unlisten = ignoreUnhandledCancellations()
  try {
    await runtime.stop(reason)
    // Node reports unhandled rejections only after the pending microtasks.
    await nextTurn()
  } finally {
    unlisten()
  }
  return reason
}
