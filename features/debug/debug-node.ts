import type { HostOptions } from '../../node/network/host-options.ts'
import { startHost } from '../../node/network/host.ts'
import { type Client, openClient } from '../../rpc/open-client.ts'

/** Opens a client that can listen and serves calls. */
export async function startDebugNode(
  name: string,
  network: Pick<HostOptions, 'secret' | 'listen' | 'relay'>,
): Promise<Client> {
  return await openClient(name, (identity) => startHost({ ...network, identity, gossips: false }), { serves: true })
}
