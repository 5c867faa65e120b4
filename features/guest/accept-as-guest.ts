import { secretHere } from '../../discovery/admission/stored-mesh.ts'
import { saveGuestInvitation } from '../../discovery/admission/membership.ts'
import { meshPaths } from '../../discovery/admission/mesh-paths.ts'
import { operatorName } from '../../node/actor/operator-name.ts'
import { GreenroomError } from '../../node/errors/errors.ts'
import { encodeGuestInvitation, readGuestInvitation } from '../../rpc/guest/guest-invitation.ts'
import type { Welcome } from '../../rpc/guest/guest-protocol.ts'
import { checkInvitation } from './gateway-link.ts'

/** Stores a guest's invitation, in place of an earlier one, once its gateway has accepted it. */
export async function acceptAsGuest(text: string): Promise<Welcome> {
  const invitation = readGuestInvitation(text)
  const { mesh } = invitation
  if ((await secretHere(mesh)) !== undefined)
    throw new GreenroomError(
      'MESH_NAME_IN_USE',
      `this machine is a member of a mesh '${mesh}', so it cannot store a guest's invitation under that name: ` +
        "pass the invitation in GREENROOM_JOIN or the 'join' option, which store nothing",
    )
  const welcome = await checkInvitation(text, operatorName())
  await saveGuestInvitation(meshPaths(mesh), encodeGuestInvitation(invitation))
  return welcome
}
