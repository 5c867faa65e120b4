import { EventEmitter } from 'node:events'
import { peerIdFromString } from '@libp2p/peer-id'
import type { MeshFiles } from '../../discovery/admission/mesh-files.ts'
import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import { announcedAddresses } from '../../node/network/connections/announced-addresses.ts'
import { BlockedPeers } from '../../node/network/connections/blocked-peers.ts'
import { forgetGonePeers } from '../../node/network/connections/peer-store-cleanup.ts'
import { skipProtocolWrites } from '../../node/network/libp2p-internals/skip-protocol-writes.ts'
import { type Floods, type Services, startNode, stopNode } from '../../node/network/libp2p-node.ts'
import { MeshSecrets } from '../../node/network/security/mesh-secrets.ts'
import { outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { guestLists } from '../grants/feature.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { FeatureHooks } from '../../nursery/runtime/feature.ts'
import { GatewayFiles } from './gateway-files.ts'
import type { GatewayConfig } from './feature.ts'
import { Gateway } from './gateway.ts'
import { GuestAccounts } from './guest-accounts.ts'

/** Gives a root a second libp2p node, which accepts guests and never holds the mesh secret. */
export function openGateway({ listen, announce }: GatewayConfig, meshFiles: MeshFiles): FeatureHooks {
  const files = new GatewayFiles(meshFiles)
  const addresses: string[] = []
  let publish: (() => Promise<void>) | undefined
  const start = async (runtime: ActorRuntime): Promise<void> => {
    const lock = await files.lock()
    runtime.atEnd(() => lock.release())
    const { identity, key } = await files.keys()
    const accounts = new GuestAccounts(runtime, files)
    runtime.atEnd(() => accounts.close())
    guestLists.set(runtime, accounts)

    const floods: Floods = new EventEmitter()
    const node = await startNode(
      {
        identity,
        secret: new MeshSecrets(key),
        announce,
        hasOwnLimit: true,
        servesGuests: true,
        skipsMuxerPings: true,
      },
      listen,
      new BlockedPeers(),
      floods,
      {},
    )
    runtime.atEnd(() => stopNode(node))
    skipProtocolWrites(node.peerStore)
    forgetGonePeers(node)
    floods.on('flood', (peer) => {
      for (const connection of node.getConnections(peerIdFromString(peer)))
        connection.abort(new Error('the guest opened too many streams'))
    })
    const server = new Gateway(runtime, node, accounts)
    runtime.atEnd(() => server.close())
    await server.serve()

    const { addressManager } = (node.services as unknown as Services).parts
    publish = async () => {
      addresses.splice(0, Infinity, ...announcedAddresses(node, addressManager))
      await files.saveStatus({ root: runtime.self.name, addresses, history: runtime.history?.directory })
    }
    await publish()
  }
  return {
    actor: { gatewayAddresses: addresses },
    afterJoin: async (runtime) => await outsideScopes(() => start(runtime)),
    onAddressChange: () =>
      void publish?.().catch((error: unknown) =>
        areaLog('nursery').warn(`new guest invitations will have old addresses: ${describeError(error)}`),
      ),
  }
}
