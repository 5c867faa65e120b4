import { randomBytes } from 'node:crypto'
import { MAX_INVITATION_ADDRESSES } from '../../discovery/admission/invitation-format.ts'
import { openMesh } from '../../discovery/admission/mesh-files.ts'
import { secretHere } from '../../discovery/admission/stored-mesh.ts'
import { operatorName } from '../../node/actor/operator-name.ts'
import { GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import { HistoryWriter, historyWriters } from '../../node/history/history-writer.ts'
import { isExternalAddress } from '../../node/network/connections/multiaddrs.ts'
import { openIdentity } from '../../node/network/security/identity.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { parseRights, type Right } from '../../rpc/access/rights.ts'
import { encodeGuestInvitation, GUEST_KEY_BYTES } from '../../rpc/guest/guest-invitation.ts'
import { recordGrant } from '../grants/record-access.ts'
import { addressesType } from '../../discovery/seeds/address-options.ts'
import { GatewayFiles, hashOfToken, infoOfInvitation, type StoredInvitation } from './gateway-files.ts'
import type { GuestLimits } from './feature.ts'

/**
 * The defaults of a guest's invitation: its lifetime, connections, calls and rate. Its holders may open two streams for
 * each call and three for each connection, plus 256.
 * @limit Guests, with GUEST_CONNECTIONS GUEST_CALLS GUEST_BYTES_PER_SECOND
 */
const GUEST_INVITATION_MS = 7 * 24 * 3_600_000
const GUEST_CONNECTIONS = 256
const GUEST_CALLS = 1_024
const GUEST_BYTES_PER_SECOND = 64 * 1024 * 1024

interface GuestOptions extends GuestLimits {
  readonly can?: string | readonly string[] | undefined
  readonly expiresInMs?: number | undefined
  readonly addresses?: readonly string[] | undefined
}

/** Stores an invitation for this machine's gateway, and returns its text. @throws GreenroomError `NO_GATEWAY` */
export async function inviteGuest(mesh: string, options: GuestOptions): Promise<string> {
  const can = readGuestRights(options.can)
  // Opening an unknown mesh would found it.
  if ((await secretHere(mesh)) === undefined) throw noGateway(mesh)
  const meshFiles = await openMesh(mesh)
  await meshFiles.rendezvous.close()
  const files = new GatewayFiles(meshFiles)
  const status = await files.readStatus()
  if (status === undefined) throw noGateway(mesh)
  const { identity, key } = await files.keys()
  const addresses = chooseAddresses(options.addresses ?? [], status.addresses)
    .slice(0, MAX_INVITATION_ADDRESSES)
    .map((address) => `${address.replace(/\/p2p\/\w+$/, '')}/p2p/${identity.peerId}`)
  const token = randomBytes(GUEST_KEY_BYTES)
  const stored: StoredInvitation = {
    id: randomBytes(16).toString('hex'),
    can,
    expires: Date.now() + Math.ceil(options.expiresInMs ?? GUEST_INVITATION_MS),
    tokenHash: hashOfToken(token),
    maxConnections: options.maxConnections ?? GUEST_CONNECTIONS,
    maxCalls: options.maxCalls ?? GUEST_CALLS,
    maxBytesPerSecond: options.maxBytesPerSecond ?? GUEST_BYTES_PER_SECOND,
  }
  await files.add(stored)
  if (status.history !== undefined) {
    const by = { name: operatorName(), id: (await openIdentity()).peerId }
    const own = historyWriters.current
    const history = own?.directory === status.history ? own : new HistoryWriter(status.history, by, new CancelScope())
    recordGrant(history, 'granted', infoOfInvitation(stored, status.root), by)
  }
  return encodeGuestInvitation({ mesh, id: stored.id, expires: stored.expires, token, key, addresses })
}

function readGuestRights(given: unknown): Right[] {
  const can = parseRights(given)
  if ((['spawn', 'debug', 'code', 'deploy'] as const).some((right) => can.includes(right)))
    throw new InvalidArgument(
      "a guest cannot have 'spawn', 'debug', 'code', 'deploy' or 'all', because its code could read the mesh secret: invite a member instead",
    )
  const blind = can.includes('see') ? undefined : can.find((right) => !right.includes(' '))
  if (blind !== undefined) throw new InvalidArgument(`a guest needs 'see' as well as '${blind}', to find the actors`)
  return can
}

/** A wildcard listener also has a loopback address, which would lead a guest to its own machine. */
function chooseAddresses(given: readonly string[], own: readonly string[]): readonly string[] {
  if (given.length > 0) return addressesType('announce')(given, 'addresses')
  const listenerOf = (address: string): string => address.replace(/^\/ip[46]\/[^/]+/, '')
  const external = new Set(own.filter(isExternalAddress).map(listenerOf))
  return own.filter((address) => isExternalAddress(address) || !external.has(listenerOf(address)))
}

function noGateway(mesh: string): GreenroomError {
  return new GreenroomError(
    'NO_GATEWAY',
    `no gateway of mesh '${mesh}' runs on this machine: invite guests on the gateway's machine, or start one with ` +
      `'greenroom up --mesh ${mesh} --gateway :4002' or the 'gateway' option of run()`,
  )
}
