import type { Connection } from '@libp2p/interface'
import { ActorDied, GreenroomError } from '../../node/errors/errors.ts'
import { HANDSHAKE_TIMEOUT_MS } from '../../node/network/libp2p-internals/inbound-handshakes.ts'
import { localNetworkAdvice } from '../../node/network/connections/local-network.ts'
import { type CallingNetwork, startCallingNetwork } from '../../node/network/network.ts'
import type { Identity } from '../../node/network/security/identity.ts'
import { LoopTimer } from '../../node/scopes/loop-timer.ts'
import { negotiate } from '../../rpc/caller/open-stream.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { gatewayIdOf, type GuestInvitation, readGuestInvitation } from '../../rpc/guest/guest-invitation.ts'
import { greet, GUEST_PROTOCOL, type Welcome } from '../../rpc/guest/guest-protocol.ts'
import { openClient } from '../../rpc/open-client.ts'
import type { Rpc } from '../../rpc/rpc.ts'
import type { Stats } from '../../rpc/stats/stats.ts'
import { libp2pWire } from '../../rpc/wire/wire.ts'
import { GATEWAY_PROBE_MS } from '../gateway/limits.ts'
import { callerThrough } from './guest-caller.ts'
import { covers, type Right } from '../../rpc/access/rights.ts'

/** A guest's connection to its gateway. After a loss, the next call dials again. */
export interface GatewayLink {
  readonly invitation: GuestInvitation
  readonly self: Target
  readonly gateway: Target
  /** Its portals reach actors through the gateway. */
  readonly rpc: Rpc
  /** @throws GreenroomError `INVITATION_REFUSED`, `GATEWAY_BUSY`, `MESH_UNREACHABLE` */
  connect(): Promise<Welcome>
  /** Whether the gateway is known to refuse a right. */
  lacks(right: Right): boolean
  close(): Promise<void>
}

/** @param actor the key and counters of the guest, if it is an actor */
export async function openGatewayLink(
  text: string,
  name: string,
  actor?: { readonly identity: Identity; readonly stats: Stats },
): Promise<GatewayLink> {
  const invitation = readGuestInvitation(text)
  const gateway = { name: 'gateway', id: gatewayIdOf(invitation), addresses: invitation.addresses }
  const greetings = new WeakMap<Connection, Promise<Welcome>>()
  let welcome: Welcome | undefined
  const startGreetingNetwork = async (identity: Identity): Promise<CallingNetwork> => {
    const plain = await startCallingNetwork({ identity, secret: invitation.key })
    const reach: CallingNetwork['reach'] = async (...to) => {
      const connection = await plain.reach(...to)
      welcome = await greetings.getOrInsertComputed(connection, () => present(connection, invitation, name))
      return connection
    }
    return { ...plain, reach }
  }
  const client = await openClient(name, startGreetingNetwork, { ...actor, callerClass: callerThrough(gateway) })
  const { network, rpc } = client
  const probe = setInterval(
    () => void network.abortUnresponsive(gateway.id, GATEWAY_PROBE_MS),
    GATEWAY_PROBE_MS,
  ).unref()
  return {
    invitation,
    self: client.target(),
    gateway,
    rpc,
    connect: async () => {
      await rpc.reach(gateway).catch((error: unknown) => {
        throw error instanceof ActorDied ? unreachable(invitation, error.cause) : error
      })
      return welcome!
    },
    lacks: (right) => welcome?.can.some((held) => covers(held as Right, right)) === false,
    close: async () => {
      clearInterval(probe)
      await client.close()
    },
  }
}

/** Asks the gateway what an invitation allows. @throws as {@link GatewayLink.connect} */
export async function checkInvitation(text: string, name: string): Promise<Welcome> {
  const link = await openGatewayLink(text, name)
  try {
    return await link.connect()
  } finally {
    await link.close()
  }
}

async function present(connection: Connection, invitation: GuestInvitation, name: string): Promise<Welcome> {
  const timer = new LoopTimer(HANDSHAKE_TIMEOUT_MS, () => connection.abort(new Error('the gateway did not answer')))
  try {
    return await greet(libp2pWire(await negotiate(connection, GUEST_PROTOCOL, () => false)), invitation, name)
  } catch (error) {
    connection.abort(error as Error)
    throw error
  } finally {
    timer.stop()
  }
}

function unreachable({ mesh, addresses }: GuestInvitation, cause: unknown): GreenroomError {
  const places = addresses.map((address) => address.replace(/\/p2p\/\w+$/, '')).join(', ')
  return new GreenroomError(
    'MESH_UNREACHABLE',
    `the gateway of mesh '${mesh}' does not answer at ${places}: check that it is running, and that its port is reachable${localNetworkAdvice(cause)}`,
    { cause },
  )
}
