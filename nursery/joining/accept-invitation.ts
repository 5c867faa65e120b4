import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { readOptions } from '../../node/input/read-options.ts'
import { redeemOnce } from './joining.ts'

/**
 * Joins this user's programs on this machine to the mesh of an invitation: those that name the mesh find it from then on, also
 * after a restart. An invitation that was used here before is not used again.
 *
 * @param invitation what `invite` or `greenroom invite` gave
 * @param expected `mesh`: the one that it has to be an invitation to; default any
 * @returns the name of the mesh
 * @throws InvalidArgument when it is to another mesh than the expected one
 * @throws GreenroomError `BAD_INVITATION` when it is none; `INVITATION_REFUSED` when the mesh does not take it;
 * `MESH_UNREACHABLE` when nobody answered; `MESH_NAME_IN_USE` when another mesh of that name began on this machine, see `leaveMesh`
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
    throw new InvalidArgument(`an invitation is a string, got a value of type ${typeof invitation}`)
  const { mesh } = await redeemOnce(invitation, wanted.mesh)
  return { mesh }
}
