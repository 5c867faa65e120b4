// Keeps a mesh from going on with an empty store when no replica of the former one is left to object.
import { targetOf } from '../../discovery/records/actor-info.ts'
import { groupOfKind } from '../../discovery/records/overflow.ts'
import { askAll } from '../../nursery/inspect/ask-all.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { settingsOf } from '../../nursery/runtime/feature.ts'
import { isPrivateMesh } from '../../nursery/runtime/runtime-options.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { ENTITY_STORES } from '../kind/builtins.ts'
import { hasStore } from '../routing/store-group.ts'
import { isLasting, recall, recallHostStore, rememberHostStore, requireReplaced } from '../routing/store-memory.ts'
import { entityStore } from '../store/feature.ts'
import { defaultStore } from '../store/store-url.ts'
import type { Store } from '../store/store.ts'

/** How many roots a replica asks for a kind's former store, and how long it waits. @limit Internal, with FORMER_STORE_MS */
const MAX_ASKED_ROOTS = 16
const FORMER_STORE_MS = 3_000

/** Refuses a store that has nothing of a kind which has had another. @throws GreenroomError `STORE_MISMATCH`, or StoreFailed */
export async function refuseEmptyStore(runtime: ActorRuntime, store: Store, served: readonly string[]): Promise<void> {
  const { mesh } = runtime.options
  if (isPrivateMesh(mesh) || !isLasting(store.id)) return
  const kinds = served.filter((kind) => !runtime.discovery.directory.members(groupOfKind(kind)).some(hasStore))
  const own = await Array.fromAsync(kinds, (kind) => recall(mesh, kind))
  if (own.every((id) => id === store.id)) return
  const memories = [own, ...(await askRoots(runtime, kinds))]
  for (const [at, kind] of kinds.entries()) {
    const ids = memories.map((memory) => memory[at]).filter(isLasting)
    if (ids.length > 0 && !ids.includes(store.id) && (await store.list(`${kind}/`)).length === 0)
      requireReplaced(ids[0]!, `mesh '${mesh}' has kept '${kind}' in another store, and ${store.location} has none`)
  }
}

/** `up` cannot compare a store that is down or still to be made, so the replicas that use its URL do. @throws GreenroomError */
export async function refuseChangedHostStore(runtime: ActorRuntime, store: Store): Promise<void> {
  const { mesh } = runtime.options
  const url = settingsOf(runtime, entityStore).store ?? defaultStore(mesh)
  const { id, isOfUrl } = await recallHostStore(mesh, url)
  if (!isOfUrl || id === store.id || !isLasting(store.id)) return
  if (id !== '') requireReplaced(id, `this host has had another store than ${store.location}`)
  await rememberHostStore(mesh, url, store.id)
}

/** A root that is silent, or of the last release, counts as one that remembers nothing. */
async function askRoots({ discovery, rpc, self }: ActorRuntime, kinds: string[]): Promise<unknown[][]> {
  const others = discovery.state.registry.oldestRoots().filter(({ peerId }) => peerId !== self.id)
  const portals = others.slice(0, MAX_ASKED_ROOTS).map((root) => rpc.portal(targetOf(root)))
  const answers = await askAll(portals, (portal) => ask(portal, ENTITY_STORES, kinds), FORMER_STORE_MS)
  return answers.map(({ value }) => (Array.isArray(value) ? value : []))
}
