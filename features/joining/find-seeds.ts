import type { JoinTarget } from '../../discovery/admission/join-target.ts'
import { type Membership, readMembership } from '../../discovery/admission/membership.ts'
import { meshPaths } from '../../discovery/admission/mesh-paths.ts'
import type { PeerHint } from '../../discovery/core/state/input.ts'
import { readJoinAddresses, readJoinSeeds } from '../../discovery/seeds/join-addresses.ts'
import { joinAtStart } from './accept-invitation.ts'

/** The roots of a mesh to contact first. */
export interface MeshSeeds {
  /** Undefined for a private mesh. */
  readonly mesh: string | undefined
  readonly hints: readonly PeerHint[]
  /** Addresses without a peer id. */
  readonly places: readonly string[]
}

/**
 * Finds the roots to contact first: from an invitation, which it redeems, from addresses, or else from the stored membership.
 *
 * @throws InvalidArgument, GreenroomError `BAD_INVITATION`, `INVITATION_REFUSED`, `MESH_UNREACHABLE`
 */
export async function findSeeds({ mesh, join }: JoinTarget): Promise<MeshSeeds> {
  let membership: Membership | undefined
  if (typeof join === 'string') membership = (await joinAtStart(join)).membership
  else if (join.length > 0) return { mesh, ...readJoinSeeds(join) }
  else if (mesh !== undefined) membership = await readMembership(meshPaths(mesh))
  return { mesh, hints: readJoinAddresses(membership?.addresses ?? []), places: [] }
}
