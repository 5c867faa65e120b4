import { startHost } from '../../node/network/host.ts'
import { openIdentity } from '../../node/network/security/identity.ts'
import { TREE_KEY_BYTES } from '../../rpc/wire/tree-auth.ts'
import { WARM_ACTORS } from '../process/warm-pool.ts'
import { privateMesh } from '../runtime/runtime-options.ts'
import { startRuntime } from '../runtime/start-runtime.ts'

/** Modules of Node that actors' own modules often import, and the library does not. */
const USUAL = ['node:fs/promises'] as const

/**
 * Is an actor once, in a mesh of its own and unseen by anybody, and ends again: what runs for the first time in a
 * process is compiled then, which is half of what a warm process still has to do when it gets its name.
 */
export async function rehearse(): Promise<void> {
  for (const module of USUAL) process.getBuiltinModule(module)
  const identity = await openIdentity()
  const mesh = privateMesh()
  const runtime = await startRuntime({
    name: 'rehearsal',
    identity,
    ...mesh,
    host: await startHost({ identity, secret: mesh.secrets, listen: [], gossips: false }),
    treeKey: new Uint8Array(TREE_KEY_BYTES),
    modules: [],
    statespace: {},
    metadata: {},
    profile: 'loopback',
    stacks: 'none',
    startMethod: 'process',
    warmActors: WARM_ACTORS,
    depth: 0,
    isRehearsal: true,
  })
  try {
    await runtime.rpc.portal(runtime.self).describe()
  } finally {
    await runtime.stop('the rehearsal is over')
  }
}
