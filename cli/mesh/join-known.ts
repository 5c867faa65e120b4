import { type JoinedMesh, joinMesh, knownMeshes } from '../../index.ts'
import { operatorName } from '../../node/actor/operator-name.ts'
import { openMeshView } from './mesh-view.ts'
import { onlyAGuest } from '../../discovery/admission/stored-mesh.ts'
import { guestInvitationOf, readJoinTarget } from '../../nursery/joining/find-seeds.ts'

/**
 * Joins an existing mesh as a root named after the operator, so that events show who acted.
 *
 * @throws CommandError `NOBODY_THERE` when the mesh is unknown and unreachable
 */
export async function joinKnown(mesh: string): Promise<JoinedMesh> {
  if ((await guestInvitationOf(readJoinTarget(mesh))) !== undefined) throw onlyAGuest(mesh, 'this command')
  const isKnown = (await knownMeshes()).some(({ name }) => name === mesh)
  // Joining an unknown mesh would found it. Observing it first fails with a useful error instead.
  if (!isKnown) await (await openMeshView(mesh))[Symbol.asyncDispose]()
  return await joinMesh({ mesh, name: operatorName() })
}
