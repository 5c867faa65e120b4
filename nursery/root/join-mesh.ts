import type { Actor } from '../../node/actor/current-actor.ts'
import type { Cancelled } from '../../node/errors/errors.ts'
import { readOptions } from '../../node/input/read-options.ts'
import { MESH_OPTIONS, type MeshOptions } from './mesh-options.ts'
import { loadRootConfig } from './root-config.ts'
import { startRoot } from './start-root.ts'

/** An actor inside a service that owns the process. */
export interface JoinedMesh extends AsyncDisposable {
  readonly actor: Actor
  /** Takes the actor down; the process goes on and may join again. Later calls wait for the first one. */
  leave(): Promise<void>
  /**
   * Resolves when the actor has left the mesh, with who ended it and why: `leave()`, or somebody who has cancelled it, by
   * `greenroom cancel` say. The process goes on then as well.
   */
  readonly left: Promise<Cancelled>
}

/**
 * Makes this process an actor without owning it: no signal handlers, no exit.
 *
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
  // A service has no main function that ends with the scope. Later than now: when `leave()` cancels it, that is the first stop.
  scope.onCancel((reason) => queueMicrotask(() => left.resolve(runtime.stop(reason).then(() => reason))))
  const leave = async (): Promise<void> => await runtime.stop('the service left the mesh')
  return { actor, leave, left: left.promise, [Symbol.asyncDispose]: leave }
}
