import { memory } from '@libp2p/memory'
import { type Network, startNetwork } from '../node/network/network.ts'
import { type Identity, openIdentity } from '../node/network/security/identity.ts'
import type { MeshSecrets } from '../node/network/security/mesh-secrets.ts'
import type { OptionalTransport } from '../node/network/transports/direct-transports.ts'
import { isInMemory } from '../node/network/transports/transport-addresses.ts'

type Transport = ReturnType<typeof memory>

let dials = 0

/** Whether a dial or its handshake is under way. These wait for real timers, unlike the traffic of a connection. */
export function isDialling(): boolean {
  return dials > 0
}

/** For nodes that also have the real transports. */
export const OPTIONAL_MEMORY: OptionalTransport = {
  name: 'memory',
  matches: isInMemory,
  load: async () => memoryTransport,
}

/** Starts a libp2p node on the memory transport. The rest of the stack, including encryption, is the real one. */
export async function startMemoryNetwork(secret: MeshSecrets): Promise<{ identity: Identity; network: Network }> {
  const identity = await openIdentity()
  const listen = [`/memory/${identity.peerId}`]
  return { identity, network: await startNetwork({ identity, secret, listen, transport: memoryTransport }) }
}

/** Reports a missing listener as `ECONNREFUSED`, as sockets do. Failure detection treats a refusal as certain. */
export const memoryTransport: Transport = (components) => {
  const transport = memory()(components)
  const dial = transport.dial.bind(transport)
  transport.dial = async (...args) => {
    dials++
    try {
      return await dial(...args)
    } catch (error) {
      if (error instanceof Error && error.name === 'ConnectionFailedError')
        throw Object.assign(error, { code: 'ECONNREFUSED' })
      throw error
    } finally {
      dials--
    }
  }
  return transport
}
