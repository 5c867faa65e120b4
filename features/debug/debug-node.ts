import type { NetworkOptions } from '../../node/network/network-options.ts'
import { startNetwork } from '../../node/network/network.ts'
import { type Client, openClient } from '../../rpc/open-client.ts'

/** Opens a client that can listen and serves calls. */
export async function startDebugNode(
  name: string,
  network: Pick<NetworkOptions, 'secret' | 'listen' | 'relay'>,
): Promise<Client> {
  return await openClient(name, (identity) => startNetwork({ ...network, identity, gossips: false }), { serves: true })
}
