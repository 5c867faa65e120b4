// One poll for the fields of all kinds of a replica. It costs the same for any number of kinds while nothing changes.
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { declarationPath } from '../store/format.ts'
import { loadEach } from '../store/paging.ts'
import { storeTask } from '../store/retry-log.ts'
import type { Store } from '../store/store.ts'
import { FIELDS_POLL_MS } from './repair.ts'
import { canQuery, type FieldUpkeep } from './upkeep.ts'

/** Runs until the scope is cancelled. @param upkeeps by kind */
export function startFieldPolls(scope: CancelScope, store: Store, upkeeps: ReadonlyMap<string, FieldUpkeep>): void {
  if (!canQuery(store)) return
  let lastStamp: string | undefined
  const task = storeTask(scope, 'polling the fields', FIELDS_POLL_MS, async () => {
    const stamp = await store.changeStamp?.()
    for (const upkeep of upkeeps.values()) upkeep.followOwner()
    if (stamp !== undefined && stamp === lastStamp) return FIELDS_POLL_MS
    await followDeclarations(store, upkeeps)
    await followStaleRows(store, upkeeps)
    lastStamp = stamp
    return FIELDS_POLL_MS
  })
  task.runAfter(FIELDS_POLL_MS)
}

async function followDeclarations(store: Store, upkeeps: ReadonlyMap<string, FieldUpkeep>): Promise<void> {
  const wanted = [...upkeeps.keys()].map((kind) => ({ path: declarationPath(kind), skipsState: true }))
  const rows = await Array.fromAsync(loadEach(store, wanted))
  for (const [at, upkeep] of [...upkeeps.values()].entries()) upkeep.onStoreChange(rows[at]!.rev)
}

async function followStaleRows(store: Store, upkeeps: ReadonlyMap<string, FieldUpkeep>): Promise<void> {
  const owned = [...upkeeps].filter(([, upkeep]) => upkeep.isOwner)
  if (owned.length === 0) return
  const versions = new Map(owned.map(([kind, upkeep]) => [kind, upkeep.version!]))
  const suspects = (await store.staleKinds?.(versions)) ?? versions.keys()
  for (const kind of suspects) upkeeps.get(kind)!.lookForStale()
}
