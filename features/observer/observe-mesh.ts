import { checkActorName } from '../../node/input/actor-name.ts'
import * as option from '../../node/input/option-types.ts'
import { readOptions, type OptionTypes } from '../../node/input/read-options.ts'
import { runtimeHere } from '../../nursery/runtime/actor-runtime.ts'
import { JOIN_OPTIONS } from '../../discovery/admission/join-target.ts'
import type { MeshObserver } from './mesh-observer.ts'

/** Options for `observeMesh`. */
export interface ObserveOptions {
  /** Name of the mesh. Default: the current actor's mesh, or `GREENROOM_MESH` outside an actor. */
  readonly mesh?: string
  /** The observer's name in audit events, 1 to 256 bytes. Default: the user name and hostname. */
  readonly name?: string
  /** An invitation or root addresses, as for `run`. Default: the roots known to this machine. */
  readonly join?: string | readonly string[]
}

const OBSERVE_OPTIONS: OptionTypes<ObserveOptions> = { name: option.checkedBy(checkActorName), ...JOIN_OPTIONS }

/**
 * Opens an observer of a whole mesh. In an actor, it uses that actor's view and connections. Otherwise it connects to
 * one root without joining: it opens no port, is not listed as a member, and saves only the roots' addresses. A cancel
 * point.
 *
 * @throws GreenroomError `MESH_UNREACHABLE` if no root answers, `SECRET_CHANGED` if this machine missed a rotation of
 *   the mesh secret
 * @throws InvalidArgument if no mesh is named and this process is not an actor
 * @example
 * ```ts
 * await using mesh = await observeMesh({ mesh: 'demo' })
 * for (const tree of (await mesh.trees()).trees) console.log(showTree(tree))
 * for await (const event of mesh.events()) console.log(event.type)
 * ```
 */
export async function observeMesh(options: ObserveOptions = {}): Promise<MeshObserver> {
  options = readOptions('observeMesh', options, OBSERVE_OPTIONS)
  const runtime = options.mesh === undefined && options.join === undefined ? runtimeHere() : undefined
  return await (await import('./open-observer.ts')).openObserver(options, runtime)
}
