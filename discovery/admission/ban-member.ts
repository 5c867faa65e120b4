import { GreenroomError, InvalidArgument, type ActorRef, showActor } from '../../node/errors/errors.ts'
import { filterByIdEnd, filterByName, sameName } from '../../node/input/names.ts'
import * as option from '../../node/input/option-types.ts'
import { type OptionTypes, readOptions, showGiven } from '../../node/input/read-options.ts'
import { MAX_BAN_REASON, bannedMemberOf, type BannedMember } from '../records/ban.ts'
import { currentDiscovery } from '../shell/discovery.ts'
import type { Confirmations, RotateResult } from './confirmations.ts'
import { currentLedger } from './ledger-keeper.ts'
import { isPeerId } from '../records/signing.ts'

/** Minimum length of a peer id suffix. */
const MIN_ID_CHARACTERS = 4

/** Options for `banMember`. */
export interface BanOptions {
  /** The reason, shown in the list of bans; at most 256 characters. Default: none. */
  readonly reason?: string
}

const BAN_OPTIONS: OptionTypes<BanOptions> = { reason: option.string(MAX_BAN_REASON) }

/**
 * Bans a root and its descendants from a named mesh, and replaces the secret as {@link rotateSecret} does,
 * so that its machine cannot return under another identity. The other roots of that machine do not get the
 * new secret, unless it is this machine. Earlier invitations of members become invalid.
 * Bans survive restarts; a mesh holds at most 1,024.
 *
 * @param member a unique root name, any peer id, or at least the last 4 characters of a known one. Absent members stay
 *   known for 30 days
 * @returns the ban and the rotation. `others` names that machine's other running roots, which are banned too
 * @throws InvalidArgument when it is this actor's own root, or not a root
 * @throws GreenroomError `UNKNOWN_MEMBER`, `TOO_MANY_BANS`, or `NO_LEDGER` outside a root of a named mesh.
 *   `OLD_SECRET_MOUNTED` after the ban, when members have `GREENROOM_SECRET_FILE`: put a new secret into that file
 * @example
 * ```ts
 * await banMember('stolen-laptop', { reason: 'stolen on Monday' })
 * ```
 */
export async function banMember(
  member: string,
  options: BanOptions = {},
): Promise<RotateResult & { readonly member: BannedMember; readonly others: readonly string[] }> {
  const { reason = '' } = readOptions('banMember', options, BAN_OPTIONS)
  const keeper = currentLedger()
  const { id, name } = only(member, rootsCalled(member), 'root')
  if (id === currentDiscovery().self.id) throw new InvalidArgument('a root cannot ban itself: call this in another one')
  await keeper.catchUp()
  const { ban, ...rotation } = await keeper.ban(id, name, reason)
  if (keeper.mountedSecrets.length === 0) return { member: bannedMemberOf(ban), ...rotation }
  throw new GreenroomError(
    'OLD_SECRET_MOUNTED',
    `${showActor({ id, name })} is banned and the mesh has a new secret, but members mount the old one, which it knows. A machine that starts with that cannot join, and is open to the banned one: put one new random secret into the file in GREENROOM_SECRET_FILE on every member, or into their Kubernetes Secret`,
  )
}

/**
 * Lifts a ban, and those that came with it. The root's machine lacks the new secret, so it also needs a new invitation.
 *
 * @param member a name that is unique among banned members, a peer id, or a peer id suffix
 * @throws GreenroomError `UNKNOWN_MEMBER` when it is not banned, `NO_LEDGER` outside a root of a named mesh
 */
export async function unbanMember(member: string): Promise<Confirmations & { readonly member: BannedMember }> {
  const keeper = currentLedger()
  const { id, name } = only(member, matching(member, bannedMembers()), 'banned member')
  const { ban, ...confirmations } = await keeper.unban(id, name)
  return { member: bannedMemberOf(ban), ...confirmations }
}

/**
 * Returns the banned members known to this root, oldest ban first.
 *
 * @throws GreenroomError `NO_LEDGER` outside a root of a named mesh
 */
export function bannedMembers(): BannedMember[] {
  return currentLedger().ledger.banned.map(bannedMemberOf)
}

/** The roots that `banMember` could mean: those that are up, or else those that were seen. @throws InvalidArgument */
export function rootsCalled(member: string): ActorRef[] {
  const { seen } = currentLedger().ledger
  const { registry } = currentDiscovery().state
  const known = registry.get(member)
  if (known?.parent !== undefined)
    throw new InvalidArgument(
      `'${known.name}' is an actor below '${registry.get(known.root)?.name ?? known.root}': only roots can be banned, so ban its root`,
    )
  if (known !== undefined) return [{ id: member, name: known.name }]
  if (isPeerId(member)) return [seen.find(({ id }) => id === member) ?? { id: member, name: '' }]
  const here = [...registry.roots()].map(({ peerId: id, name }) => ({ id, name }))
  // A live root takes precedence over former members of the same name.
  if (here.some(({ name }) => sameName(name, String(member)))) return matching(member, here)
  const ids = new Set(here.map(({ id }) => id))
  return matching(member, [...here, ...seen.filter(({ id }) => !ids.has(id))])
}

/** Finds members by id or name, or else by id suffix. */
function matching(member: string, all: readonly ActorRef[]): ActorRef[] {
  const named = filterByName(all, String(member), ({ id, name }) => (id === member ? id : name))
  return named.length > 0 || typeof member !== 'string' ? named : filterByIdEnd(all, member, MIN_ID_CHARACTERS)
}

function only(member: string, found: readonly ActorRef[], what: string): ActorRef {
  if (found.length === 1) return found[0]!
  const shown = showGiven(member)
  const ids = found.map(({ id }) => id)
  throw new GreenroomError(
    'UNKNOWN_MEMBER',
    found.length === 0
      ? `no ${what} ${shown} is known here: give its name, its peer id, or at least the last ${MIN_ID_CHARACTERS} characters of the id. A machine that has just joined knows only the roots that run, so try this on a host`
      : `${found.length} members match ${shown}: give the peer id, one of ${ids.slice(0, 8).join(', ')}`,
  )
}
