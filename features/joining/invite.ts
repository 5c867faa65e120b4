import type { PeerHint } from '../../discovery/core/state/input.ts'
import {
  type Invitation,
  joinKeyOf,
  encodeInvitation,
  MAX_INVITATION_ADDRESSES,
} from '../../discovery/admission/invitation-format.ts'
import { INVITATION_LIMITS, type InvitationLimits } from '../../discovery/admission/invitations.ts'
import { keepDialable, readJoinSeeds } from '../../discovery/seeds/join-addresses.ts'
import { readMesh } from '../../discovery/admission/mesh-files.ts'
import { onlyAGuest, secretHere } from '../../discovery/admission/stored-mesh.ts'
import { GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import { readAddresses } from '../../node/network/read-addresses.ts'
import { readOptions, type OptionTypes } from '../../node/input/read-options.ts'
import { isExternalAddress, relayIn } from '../../node/network/connections/multiaddrs.ts'
import { isInMemory } from '../../node/network/transports/transport-addresses.ts'
import { parseRights } from '../../rpc/access/rights.ts'
import { GUEST_LIMITS, type GuestLimits } from '../gateway/feature.ts'
import { storedGuestInvitation } from '../../discovery/admission/membership.ts'
import { meshPaths } from '../../discovery/admission/mesh-paths.ts'

/** Options for `invite`. */
export interface InviteOptions extends InvitationLimits, GuestLimits {
  /**
   * Invites a guest with these rights, such as `['call shop#price', 'subscribe prices']`. It connects to this machine's
   * gateway and never gets the mesh secret. The invitation expires after 7 days by default. Default: a full member.
   */
  readonly can?: string | readonly string[]
  /**
   * Addresses of this machine's roots for the joiner. Give at most 16, as `host:port` or multiaddrs. Default the
   * non-loopback addresses of all roots of the mesh here.
   */
  readonly addresses?: readonly string[]
}

const INVITE_OPTIONS: OptionTypes<InviteOptions> = {
  ...INVITATION_LIMITS,
  ...GUEST_LIMITS,
  can: parseRights,
  addresses: (value, path) => readAddresses(value, path, 'announce'),
}

/**
 * Creates an invitation: one line of text for the `join` option. This user must be running a root of the mesh on this
 * machine.
 *
 * Keep it secret: anyone who has it can join until it expires, by default after 24 hours, or is used up. It does not contain the mesh secret, which
 * a root sends over an encrypted connection after it has verified the invitation.
 *
 * @throws InvalidArgument when a limit or an address is invalid
 * @throws GreenroomError `NO_OPEN_ROOT` when no root here is reachable from other machines; `NO_GATEWAY` when
 *   `can` is given and no gateway runs here
 * @example
 * ```ts
 * console.log(await invite('studio', { expiresInMs: 3_600_000, uses: 5 }))
 * ```
 */
export async function invite(mesh: string, options: InviteOptions = {}): Promise<string> {
  const checked = readOptions('invite', options, INVITE_OPTIONS)
  if ((await storedGuestInvitation(meshPaths(mesh))) !== undefined) throw onlyAGuest(mesh, 'inviting')
  // Even `can: undefined` means a guest. A missing value must not hand out the mesh secret.
  if ('can' in options) {
    if (checked.uses !== undefined)
      throw new InvalidArgument('uses are not counted for guests: limit them with maxConnections (--max-connections)')
    return await (await import('../gateway/invite-guest.ts')).inviteGuest(mesh, checked)
  }
  if ((checked.maxConnections ?? checked.maxCalls ?? checked.maxBytesPerSecond) !== undefined)
    throw new InvalidArgument('limits on connections, calls and bytes are for guests: give can (--can) as well')
  // Opening an unknown mesh would found it.
  if ((await secretHere(mesh)) === undefined) throw noOpenRoot(mesh)
  const { roots, ledger, invitations } = await readMesh(mesh)
  const dialable = checked.addresses && keepDialable(checked.addresses, 'addresses')
  const given = dialable?.slice(0, MAX_INVITATION_ADDRESSES).map((address) => withPeerId(address, roots, mesh))
  const addresses = given ?? externalAddresses(roots, checked.uses !== undefined)
  if (addresses.length === 0) throw noOpenRoot(mesh)
  const token = await invitations.issue(checked)
  const invitation: Invitation = { ...token, doorKey: joinKeyOf(ledger.newest), addresses }
  return encodeInvitation(invitation)
}

/** Adds the peer id of the root that an address leads to: the one on its port, or the only one that a router could forward to. */
function withPeerId(address: string, roots: readonly PeerHint[], mesh: string): string {
  if (readJoinSeeds([address], 'addresses').places.length === 0) return address
  if (roots.length === 0) throw noOpenRoot(mesh)
  const portOf = (multiaddr: string): string | undefined => /\/tcp\/(\d+)/.exec(multiaddr)?.[1]
  const listening = (test: (addr: string) => boolean): readonly PeerHint[] =>
    roots.filter(({ addrs }) => addrs.some((addr) => relayIn(addr) === undefined && test(addr)))
  const candidates = [listening((addr) => portOf(addr) === portOf(address)), listening(isExternalAddress), roots]
  const [root] = candidates.find(({ length }) => length === 1) ?? []
  if (root !== undefined) return `${address}/p2p/${root.peerId}`
  throw new InvalidArgument(
    `${address} could lead to several programs of mesh '${mesh}' on this machine: append /p2p/<peer id>, as 'greenroom members --json' shows it`,
  )
}

function noOpenRoot(mesh: string): GreenroomError {
  return new GreenroomError(
    'NO_OPEN_ROOT',
    `no program of mesh '${mesh}' on this machine is reachable from other machines: start one with 'greenroom up --mesh ${mesh}', ` +
      "or give run() or joinMesh() a 'listen' address beyond the loopback interface",
  )
}

/**
 * Returns the roots' addresses that other machines can dial. A joiner cannot connect through a relay, so it gets the
 * relay's own join endpoint instead. Invitations with limited uses omit relays, because only this machine counts uses.
 */
function externalAddresses(entries: readonly PeerHint[], isCounted: boolean): string[] {
  const all = entries.flatMap(({ peerId, addrs }) =>
    addrs
      .filter((addr) => isExternalAddress(addr) || isInMemory(addr))
      .flatMap((addr) => {
        const relay = relayIn(addr)
        if (relay !== undefined) return isCounted ? [] : [relay]
        return [addr.includes('/p2p/') ? addr : `${addr}/p2p/${peerId}`]
      }),
  )
  return [...new Set(all)].slice(0, MAX_INVITATION_ADDRESSES)
}
