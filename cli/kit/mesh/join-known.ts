import { setTimeout as delay } from 'node:timers/promises'
import { type JoinedMesh, joinMesh } from '../../../index.ts'
import { knownMeshes } from '../../../admin.ts'
import { discovery } from '../../../observe.ts'
import { operatorName } from '../../../node/actor/operator-name.ts'
import { openMeshView } from './mesh-view.ts'
import { onlyAGuest } from '../../../discovery/admission/stored-mesh.ts'
import { guestInvitationOf, readJoinTarget } from '../../../discovery/admission/join-target.ts'

/** The longest wait for the first connections to the neighbours, in milliseconds. */
const NEIGHBOURS_MS = 2_000
const POLL_MS = 20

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
  const joined = await joinMesh({ mesh, name: operatorName() })
  // Joining needs one root, but only a connected neighbour can confirm a change.
  const until = performance.now() + NEIGHBOURS_MS
  while (isConnecting() && performance.now() < until) await delay(POLL_MS)
  return joined
}

/** A dial without a name is to a seed, which may be gone for good. */
function isConnecting(): boolean {
  return discovery
    .snapshot({ limit: 0 })
    .dials.some(({ name, failures, refusals }) => name !== '' && failures + refusals === 0)
}
