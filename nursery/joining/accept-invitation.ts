import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { readOptions } from '../../node/input/read-options.ts'
import { redeemOnce } from './joining.ts'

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
