import { startNetwork } from '../../node/network/network.ts'
import { openIdentity } from '../../node/network/security/identity.ts'
import { TREE_KEY_BYTES } from '../../rpc/wire/tree-auth.ts'
import { WARM_ACTORS } from '../../nursery/process/warm-pool.ts'
import { privateMesh } from '../../nursery/runtime/runtime-options.ts'
import { startRuntime } from '../runtime/start-runtime.ts'

/**
 * Starts and stops a throwaway actor in a private mesh, so that V8 compiles the boot code. Compiling would otherwise be
 * half of a warm process's remaining start time.
 */
export async function warmUp(): Promise<void> {
  const identity = await openIdentity()
  const mesh = privateMesh()
  const runtime = await startRuntime({
    name: 'warm-up',
    identity,
    ...mesh,
    runningNetwork: await startNetwork({ identity, secret: mesh.secrets, listen: [], gossips: false }),
    treeKey: new Uint8Array(TREE_KEY_BYTES),
    modules: [],
    statespace: {},
    metadata: {},
    profile: 'loopback',
    stacks: 'none',
    startMethod: 'process',
    warmActors: WARM_ACTORS,
    preload: [],
    depth: 0,
    isWarmUp: true,
  })
  try {
    await runtime.rpc.portal(runtime.self).describe()
  } finally {
    await runtime.stop('the warm-up is over')
  }
}
