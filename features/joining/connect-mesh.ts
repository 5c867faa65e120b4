import { readInvitation } from '../../discovery/admission/invitation-format.ts'
import { onlyAGuest } from '../../discovery/admission/stored-mesh.ts'
import { connectSeeds } from '../../discovery/seeds/connect-seeds.ts'
import { readJoinSeeds } from '../../discovery/seeds/join-addresses.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { isGuestInvitation, readGuestInvitation } from '../../rpc/guest/guest-invitation.ts'
import { joinAtStart } from './accept-invitation.ts'
import { readJoin } from '../../discovery/admission/join-target.ts'

/**
 * See `JoinedMesh.connect`.
 *
 * @param guest the invitation by which this root is a guest, if it is one
 */
export async function connectMesh(runtime: ActorRuntime, guest: string | undefined, given: unknown): Promise<void> {
  const { network, discovery, options } = runtime
  const join = readJoin(given, 'connect')
  discovery.life.throwIfCancelled()
  if (guest !== undefined) throw onlyAGuest(readGuestInvitation(guest).mesh, 'connect')
  if (options.files === undefined)
    throw new InvalidArgument(
      "connect needs a named mesh: give joinMesh() a 'mesh', because no other root has the secret of a private one",
    )
  if (join.length === 0) throw new InvalidArgument("connect needs an invitation or an address, such as 'host:4001'")
  const addresses = typeof join === 'string' ? await acceptAndRead(join, options.mesh) : join
  await connectSeeds(network, discovery, readJoinSeeds(addresses, 'connect'))
}

/** Accepts an invitation as the option `join` does, and returns its addresses. */
async function acceptAndRead(invitation: string, mesh: string): Promise<readonly string[]> {
  if (isGuestInvitation(invitation))
    throw new InvalidArgument(
      "a member cannot become a guest while it runs: give a guest's invitation to joinMesh() as 'join'",
    )
  await joinAtStart(invitation, mesh)
  return readInvitation(invitation).addresses
}
