import { type JoinedMesh, joinMesh, knownMeshes } from '../../index.ts'
import { ownName } from '../../node/actor/operator-name.ts'
import { seeMesh } from './mesh-view.ts'

/**
 * Makes the command a root of a mesh that this machine is in, by whose name others are told who does what it does.
 *
 * @throws CommandError `NOBODY_THERE` when it is in none of that name, and can reach none
 */
export async function joinKnown(mesh: string): Promise<JoinedMesh> {
  const isKnown = (await knownMeshes()).some(({ name }) => name === mesh)
  // to join a mesh that nobody has heard of would begin it; to look for it makes nothing, and says what is wrong
  if (!isKnown) await (await seeMesh(mesh))[Symbol.asyncDispose]()
  return await joinMesh({ mesh, name: ownName() })
}
