import { randomBytes } from 'node:crypto'
import type { HostOptions } from '../../node/network/host-options.ts'
import { type Host, startHost } from '../../node/network/host.ts'
import { openIdentity } from '../../node/network/security/identity.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { type Rpc, startRpc } from '../../rpc/rpc.ts'
import { TREE_KEY_BYTES } from '../../rpc/wire/tree-auth.ts'

export interface DebugNode {
  readonly host: Host
  readonly rpc: Rpc
  target(): Target
}

/** Starts a libp2p node that makes and serves calls, but has no record in the mesh. */
export async function startDebugNode(
  name: string,
  network: Pick<HostOptions, 'secret' | 'listen' | 'relay'>,
): Promise<DebugNode> {
  const identity = await openIdentity()
  const host = await startHost({ ...network, identity, gossips: false })
  const self = { name, id: identity.peerId }
  const rpc = await startRpc({
    host,
    self,
    scope: new CancelScope(),
    namespaces: [],
    onCancelActor: () => {},
    treeKey: new Uint8Array(randomBytes(TREE_KEY_BYTES)),
    stacks: 'none',
  })
  return { host, rpc, target: () => ({ ...self, addresses: host.addresses() }) }
}
