import { findInvitation, INVITATION_PREFIX, invitationLine } from '../../../node/input/find-invitation.ts'
import { type Chain, readChain } from './chain.ts'
import { badGrant } from './signed.ts'

export const GRANT_PREFIX = 'greenroom-grant:'

/** One line with a checksum, like an invitation. */
export function grantText({ bytes }: Chain): string {
  return invitationLine(bytes).replace(INVITATION_PREFIX, GRANT_PREFIX)
}

/** Finds a grant in a text, where it may be quoted or wrapped. @throws GreenroomError `BAD_GRANT` */
export function readGrantText(text: string, mesh?: string): Chain {
  for (const candidate of text.split(GRANT_PREFIX).slice(1)) {
    const bytes = findInvitation(INVITATION_PREFIX + candidate)
    if (bytes !== undefined) return readChain(bytes, mesh)
  }
  throw badGrant(`it is incomplete; copy the whole line that begins with '${GRANT_PREFIX}'`)
}
