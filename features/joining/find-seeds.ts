import type { PeerHint } from '../../discovery/core/state/input.ts'
import { keepDialable, readJoinAddresses, readJoinSeeds } from '../../discovery/seeds/join-addresses.ts'
import { type Membership, readMembership, storedGuestInvitation } from '../../discovery/admission/membership.ts'
import { meshPaths } from '../../discovery/admission/mesh-paths.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { readAddresses } from '../../node/network/read-addresses.ts'
import { readEnv } from '../../node/input/environment.ts'
import { isInvitation } from '../../node/input/find-invitation.ts'
import * as option from '../../node/input/option-types.ts'
import type { OptionTypes } from '../../node/input/read-options.ts'
import { splitList } from '../../node/input/unquote.ts'
import { joinAtStart, meshOfInvitation } from './accept-invitation.ts'
import { isGuestInvitation } from '../../rpc/guest/guest-invitation.ts'

/** The roots of a mesh to contact first. */
export interface MeshSeeds {
  /** Undefined for a private mesh. */
  readonly mesh: string | undefined
  readonly hints: readonly PeerHint[]
  /** Addresses without a peer id. */
  readonly places: readonly string[]
}

/** The options that choose a mesh. */
export const JOIN_OPTIONS: OptionTypes<{ readonly mesh?: string; readonly join?: string | readonly string[] }> = {
  mesh: option.string(),
  join: readJoin,
}

/** The `mesh` and `join` options with their defaults from the environment. */
export interface JoinTarget {
  /** Undefined for a private mesh. */
  readonly mesh: string | undefined
  /** An invitation, or addresses of roots. */
  readonly join: string | readonly string[]
}

/** @throws InvalidArgument, GreenroomError `BAD_INVITATION` */
export function readJoinTarget(
  mesh: string | undefined = readEnv('GREENROOM_MESH'),
  join: JoinTarget['join'] = readJoin(readEnv('GREENROOM_JOIN') ?? [], 'GREENROOM_JOIN'),
  taker = 'run() or joinMesh()',
): JoinTarget {
  if (typeof join === 'string') return { mesh: meshOfInvitation(join, mesh), join }
  if (mesh !== undefined || join.length === 0) return { mesh, join }
  throw new InvalidArgument(
    `joining by address needs a named mesh: give ${taker} a 'mesh' as well as 'join', or join by an invitation`,
  )
}

/** The given or stored invitation by which a program is a guest; undefined for a member. */
export async function guestInvitationOf({ mesh, join }: JoinTarget): Promise<string | undefined> {
  if (typeof join === 'string') return isGuestInvitation(join) ? join : undefined
  return mesh === undefined || join.length > 0 ? undefined : await storedGuestInvitation(meshPaths(mesh))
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

/** Returns an invitation as a string, and addresses as a list of multiaddrs. */
export function readJoin(value: unknown, path: string): string | readonly string[] {
  const entries: readonly unknown[] = Array.isArray(value) ? value : [value]
  const invitation = entries.find((entry) => typeof entry === 'string' && isInvitation(entry))
  if (typeof invitation === 'string' && entries.length === 1) return invitation
  // The text is not shown: it may be part of an invitation, which is secret.
  if (invitation !== undefined || (typeof value === 'string' && !/\/|:\d+\b|^,+$/.test(value)))
    throw new InvalidArgument(
      `${path} takes an invitation, which begins with 'greenroom:', or addresses with a port, such as 'host:4001'`,
    )
  const given = readAddresses(typeof value === 'string' ? splitList(value) : value, path, 'dial')
  const addresses = keepDialable(given, path)
  readJoinSeeds(addresses, path)
  return addresses
}
