import { type Invitation, joinKeyOf, readInvitation } from '../../discovery/admission/invitation-format.ts'
import { redeem } from '../../discovery/admission/join-requests.ts'
import { meshOfInvitation } from '../../discovery/admission/join-target.ts'
import { saveLedger } from '../../discovery/admission/ledger-file.ts'
import { type FormerSecret, Ledger, MAX_FORMER_SECRETS } from '../../discovery/admission/ledger.ts'
import { nameInUse, readStoredMesh, secretHere } from '../../discovery/admission/stored-mesh.ts'
import { isFounder, saveMembership, type Membership, readMembership } from '../../discovery/admission/membership.ts'
import { type MeshPaths, meshPaths } from '../../discovery/admission/mesh-paths.ts'
import { areaLog } from '../../node/actor/log.ts'
import { GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { readOptions } from '../../node/input/read-options.ts'
import { openIdentity } from '../../node/network/security/identity.ts'
import { currentSignal } from '../../node/scopes/cancel-scope.ts'
import { isGuestInvitation } from '../../rpc/guest/guest-invitation.ts'

/**
 * Redeems an invitation and saves the membership. From then on, this user's programs on this machine join the mesh by
 * its name, also after a reboot. Accepting the same invitation again does not count as another use. On a member, an
 * invitation that has expired or was made before a rotation only gets a warning.
 *
 * @param invitation the text from `invite` or `greenroom invite`
 * @param expected `mesh`: the mesh that the invitation must be for; default any
 * @returns the name of the mesh and, for a guest, its rights and their expiry in milliseconds since the epoch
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
): Promise<{ readonly mesh: string; readonly guest?: { readonly can: readonly string[]; readonly expires: number } }> {
  const wanted = readOptions('acceptInvitation', expected, { mesh: option.string() })
  if (typeof invitation !== 'string')
    throw new InvalidArgument(`the invitation must be a string, got a value of type ${typeof invitation}`)
  const mesh = meshOfInvitation(invitation, wanted.mesh)
  if (isGuestInvitation(invitation))
    return { mesh, guest: await (await import('../guest/accept-as-guest.ts')).acceptAsGuest(invitation) }
  await redeemOnce(readInvitation(invitation))
  return { mesh }
}

/**
 * Joins for a program that has an invitation at each start. A member starts whatever has become of that invitation.
 *
 * @throws as {@link acceptInvitation} does, unless this machine is a member
 */
export async function joinAtStart(text: string, expected?: string): Promise<{ mesh: string; membership: Membership }> {
  const mesh = meshOfInvitation(text, expected)
  try {
    return { mesh, membership: await redeemOnce(readInvitation(text)) }
  } catch (error) {
    return { mesh, membership: stayMember(mesh, await readMembership(meshPaths(mesh)), error) }
  }
}

/** Redeems a member's invitation and stores the membership, unless the invitation has nothing new for this machine. */
async function redeemOnce(invitation: Invitation): Promise<Membership> {
  const { mesh, id, doorKey } = invitation
  const paths = meshPaths(mesh)
  const known = await readMembership(paths)
  if (known?.invitation === id) return known
  const opens = (secret: Uint8Array): boolean => Buffer.from(joinKeyOf(secret)).equals(doorKey)
  const former = await formerSecrets(paths, known)
  if (former.some(({ secret }) => opens(secret))) return await redeemOrStay(invitation, paths, known)
  // Check for a name conflict before spending a use of the invitation.
  const here = known === undefined || isFounder(known) ? await secretHere(mesh) : undefined
  if (here !== undefined && !opens(here)) throw nameInUse(paths)
  const hasItsSecret = known !== undefined && opens(known.secret)
  return await (hasItsSecret ? redeemOrStay : redeemAndSave)(invitation, paths, known)
}

async function formerSecrets(paths: MeshPaths, known: Membership | undefined): Promise<readonly FormerSecret[]> {
  if (known === undefined) return []
  // A new invitation is the cure for a damaged ledger, which `saveLedger` reports and overwrites.
  const stored = await readStoredMesh(paths).catch(() => undefined)
  return stored?.ledger?.content.former ?? []
}

async function redeemOrStay(invitation: Invitation, paths: MeshPaths, known?: Membership): Promise<Membership> {
  return await redeemAndSave(invitation, paths, known).catch((error: unknown) => stayMember(paths.mesh, known, error))
}

/** @throws the error, unless it says that a member's invitation is of no use */
function stayMember(mesh: string, known: Membership | undefined, error: unknown): Membership {
  const isDead = error instanceof GreenroomError && ['INVITATION_REFUSED', 'MESH_UNREACHABLE'].includes(error.code)
  if (known === undefined || !isDead) throw error
  areaLog('discovery').warn(
    `this machine is a member of mesh '${mesh}' already, and goes on without the invitation: ${error.message}`,
  )
  return known
}

async function redeemAndSave(invitation: Invitation, paths: MeshPaths, known?: Membership): Promise<Membership> {
  const { mesh, id, addresses } = invitation
  const earlier = await formerSecrets(paths, known)
  const { secret, rotation, bans } = await redeem(invitation, await openIdentity(), currentSignal())
  const membership = { secret, invitation: id, addresses }
  await saveMembership(paths, membership)
  // The mesh may no longer list the secrets that this machine has had. They identify its old invitations.
  const now = Date.now()
  const replaced = known === undefined ? [] : [{ secret: known.secret, replacedAt: now, until: now }]
  const former = [...replaced, ...earlier]
    .filter((one) => !Buffer.from(one.secret).equals(secret))
    .slice(0, MAX_FORMER_SECRETS)
  const ledger = new Ledger(mesh, { secret, former, rotation, bans, known: new Map() })
  await saveLedger(paths.ledger, ledger)
  return membership
}
