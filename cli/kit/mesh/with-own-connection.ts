import type { MeshFiles } from '../../../discovery/admission/mesh-files.ts'
import type { Portal } from '../../../index.ts'
import { operatorName } from '../../../node/actor/operator-name.ts'
import { startCallingNetwork } from '../../../node/network/network.ts'
import { MeshSecrets } from '../../../node/network/security/mesh-secrets.ts'
import { followGrants } from '../../../features/grants/follow-grants.ts'
import type { Target } from '../../../rpc/caller/target.ts'
import { openClient } from '../../../rpc/open-client.ts'

/**
 * Calls the process at exactly the target's addresses. An observer would fall back to another root, or reuse a
 * connection to the same peer id at another address.
 */
export async function withOwnConnection<T>(
  files: MeshFiles,
  target: Target,
  use: (portal: Portal) => Promise<T>,
): Promise<T> {
  const secret = new MeshSecrets(files.ledger.secrets)
  await using client = await openClient(operatorName(), (identity) => startCallingNetwork({ identity, secret }))
  await followGrants(files.ledger.mesh, files, client)
  return await use(client.rpc.portal(target))
}
