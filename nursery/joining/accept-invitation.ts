import { joinKeyOf, readInvitation } from '../../discovery/admission/invitation-format.ts'
import { redeem } from '../../discovery/admission/join-requests.ts'
import { saveLedger } from '../../discovery/admission/ledger-file.ts'
import { Ledger } from '../../discovery/admission/ledger.ts'
import { nameInUse, secretHere } from '../../discovery/admission/stored-mesh.ts'
import { isFounder, saveMembership, type Membership, readMembership } from '../../discovery/rendezvous/membership.ts'
import { meshPaths } from '../../discovery/rendezvous/mesh-paths.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { readOptions } from '../../node/input/read-options.ts'
import { openIdentity } from '../../node/network/security/identity.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'

/**
 * Redeems an invitation and stores the membership. From then on, this user's programs on this machine join the mesh by
 * its name, also after a reboot. Accepting the same invitation again does not count as another use.
 *
 * @param invitation the text from `invite` or `greenroom invite`
 * @param expected `mesh`: the mesh that the invitation must be for; default any
 * @returns the name of the mesh
 * @throws InvalidArgument when the invitation is for another mesh than expected
 * @throws GreenroomError `BAD_INVITATION` when it is malformed; `INVITATION_REFUSED` when the mesh rejects it;
 *   `MESH_UNREACHABLE` when no root answers; `MESH_NAME_IN_USE` when this machine founded another mesh of that name
 *   (see `leaveMesh`)
 * @example
 * ```ts
 * const { mesh } = await acceptInvitation(line)
 * await using joined = await joinMesh({ mesh })
 * ```
 */
export async function acceptInvitation(
  invitation: string,
  expected: { readonly mesh?: string } = {},
): Promise<{ readonly mesh: string }> {
  const wanted = readOptions('acceptInvitation', expected, { mesh: option.string() })
  if (typeof invitation !== 'string')
    throw new InvalidArgument(`the invitation must be a string, got a value of type ${typeof invitation}`)
  const { mesh } = await redeemOnce(invitation, wanted.mesh)
  return { mesh }
}

/**
 * Redeems an invitation and stores the membership, unless this machine has already redeemed it.
 *
 * @param expected the mesh that the invitation must be for, if any
 */
export async function redeemOnce(
  text: string,
  expected?: string,
): Promise<{ readonly mesh: string; readonly membership: Membership }> {
  const invitation = readInvitation(text)
  const { mesh, id, addresses, doorKey } = invitation
  if (expected !== undefined && expected !== mesh)
    throw new InvalidArgument(`the invitation is to mesh '${mesh}', and mesh '${expected}' was asked for`)
  const known = await readMembership(mesh)
  if (known?.invitation === id) return { mesh, membership: known }
  // Check for a name conflict before spending a use of the invitation.
  const here = known === undefined || isFounder(known) ? await secretHere(mesh) : undefined
  if (here !== undefined && !Buffer.from(joinKeyOf(here)).equals(doorKey)) throw nameInUse(mesh)
  const { secret, rotation, bans } = await redeem(invitation, await openIdentity(), currentScope().signal)
  const membership = { secret, invitation: id, addresses }
  await saveMembership(mesh, membership)
  // Keep the previous membership's secret as a former one. The mesh may no longer list it.
  const now = Date.now()
  const hasChanged = known !== undefined && !Buffer.from(known.secret).equals(secret)
  const former = hasChanged ? [{ secret: known.secret, replacedAt: now, until: now }] : []
  const ledger = new Ledger(mesh, { secret, former, rotation, bans, known: new Map() })
  await saveLedger(meshPaths(mesh).ledger, ledger)
  return { mesh, membership }
}
