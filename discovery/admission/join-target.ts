// Reads which mesh a program asks for, and whether it is a guest there. It contacts no root.
import { InvalidArgument } from '../../node/errors/errors.ts'
import { readEnv } from '../../node/input/environment.ts'
import { isInvitation } from '../../node/input/find-invitation.ts'
import * as option from '../../node/input/option-types.ts'
import type { OptionTypes } from '../../node/input/read-options.ts'
import { splitList } from '../../node/input/unquote.ts'
import { readAddresses } from '../../node/network/read-addresses.ts'
import { isGuestInvitation, readGuestInvitation } from '../../rpc/guest/guest-invitation.ts'
import { keepDialable, readJoinSeeds } from '../seeds/join-addresses.ts'
import { readInvitation } from './invitation-format.ts'
import { storedGuestInvitation } from './membership.ts'
import { meshPaths } from './mesh-paths.ts'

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

/** @throws InvalidArgument if it is not the expected one; GreenroomError `BAD_INVITATION` */
export function meshOfInvitation(text: string, expected: string | undefined): string {
  const { mesh } = isGuestInvitation(text) ? readGuestInvitation(text) : readInvitation(text)
  if (expected === undefined || expected === mesh) return mesh
  throw new InvalidArgument(`the invitation is to mesh '${mesh}', and mesh '${expected}' was asked for`)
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
