import type { MeshFiles } from '../../discovery/admission/mesh-files.ts'
import type { Rpc } from '../../rpc/rpc.ts'
import { passOn } from './format/chain.ts'
import { fitShown, selfGrant } from './format/shown-grants.ts'
import { GrantStore } from './grant-store.ts'

/**
 * An observer acts for its machine's user: with every right on that machine, and elsewhere with the grants that the
 * machine and its kept identities hold. Returns a function that shows the current ones.
 */
export async function observerGrants(
  mesh: string,
  files: MeshFiles,
  rpc: Rpc,
  id: string,
): Promise<() => Promise<void>> {
  const store = await GrantStore.open(mesh, files)
  let shown: string | undefined
  return async () => {
    await store.refresh()
    const ids = [...store.grants.keys()].join()
    if (ids === shown) return
    const held = store.heldBy(await store.keys()).map(({ chain, holder }) => passOn(chain, holder, id))
    // `all` lacks these two rights.
    const own = selfGrant(store.machine, mesh, id, 'all, code, deploy')
    rpc.showGrants(fitShown([own, ...held]))
    shown = ids
  }
}
