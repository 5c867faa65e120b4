import { randomBytes } from 'node:crypto'
import type { MeshFiles } from '../../discovery/admission/mesh-files.ts'
import type { Portal } from '../../index.ts'
import { operatorName } from '../../node/actor/operator-name.ts'
import { startCallingHost } from '../../node/network/host.ts'
import { openIdentity } from '../../node/network/security/identity.ts'
import { MeshSecrets } from '../../node/network/security/mesh-secrets.ts'
import { CancelScope, outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { followGrants } from '../../features/grants/follow-grants.ts'
import { Teardown } from '../../nursery/runtime/teardown.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { type Rpc, startRpc } from '../../rpc/rpc.ts'
import { TREE_KEY_BYTES } from '../../rpc/wire/tree-auth.ts'

/**
 * Calls the process at exactly the target's addresses. An observer would fall back to another root, or reuse a
 * connection to the same peer id at another address.
 */
export async function withOwnConnection<T>(
  files: MeshFiles,
  target: Target,
  use: (portal: Portal) => Promise<T>,
): Promise<T> {
  const teardown = new Teardown()
  try {
    const rpc = await outsideScopes(async () => await startCaller(files, teardown))
    return await use(rpc.portal(target))
  } finally {
    await outsideScopes(async () => await teardown.run())
  }
}

async function startCaller(files: MeshFiles, teardown: Teardown): Promise<Rpc> {
  const identity = await openIdentity()
  const host = await startCallingHost({ identity, secret: new MeshSecrets(files.ledger.secrets) })
  teardown.add(() => host.stop())
  const scope = new CancelScope()
  teardown.add(() => scope.close())
  const rpc = await startRpc({
    host,
    self: { name: operatorName(), id: identity.peerId },
    scope,
    serves: false,
    namespaces: [],
    onCancelActor: () => {},
    // A random key, because the command belongs to no tree.
    treeKey: new Uint8Array(randomBytes(TREE_KEY_BYTES)),
    stacks: 'none',
  })
  teardown.add(async () => {
    scope.cancel('the command has ended')
    await rpc.close(0)
  })
  await followGrants(files.ledger.mesh, files, rpc, identity.peerId, scope)
  return rpc
}
