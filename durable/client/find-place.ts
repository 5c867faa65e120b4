// Finds out which store an application's transaction must reach.
import { GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import { currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { settingsOf } from '../../nursery/runtime/feature.ts'
import { RuntimeState } from '../../nursery/runtime/runtime-state.ts'
import type { Kind } from '../kind/kind.ts'
import { replicaState } from '../replica/replica-state.ts'
import { storeIdOf } from '../routing/store-group.ts'
import { needsPostgres, placeOf, type StorePlace } from '../sql/store-place.ts'
import { entityStore } from '../store/feature.ts'
import { schemaOf } from '../store/migrations.ts'
import { openStore } from '../store/open-store.ts'
import { showStore, storeSchema } from '../store/store-url.ts'

const openedPlaces = new RuntimeState<Promise<StorePlace>>()

/** @throws InvalidArgument, StoreFailed, or GreenroomError `STORE_MISMATCH` */
export async function findPlace(runtime: ActorRuntime, kind: Kind): Promise<StorePlace> {
  const replicas = runtime.discovery.directory.members(kind.group)
  const workersId = replicas.map(storeIdOf).find((id) => id !== undefined)
  const place = await ownPlace(runtime, kind, workersId)
  if (workersId === undefined || workersId === place.id) return place
  throw new GreenroomError(
    'STORE_MISMATCH',
    `the replicas of '${kind.name}' do not use ${place.description}: give all actors the same 'store'`,
  )
}

async function ownPlace(runtime: ActorRuntime, kind: Kind, workersId: string | undefined): Promise<StorePlace> {
  const replica = replicaState.of(runtime)
  if (replica !== undefined) return placeOf(replica.store, replica.schema)
  const { store: url, storeError } = settingsOf(runtime, entityStore)
  if (storeError !== undefined) throw new InvalidArgument(storeError)
  if (url !== undefined && !/^postgres(ql)?:/.test(url)) throw needsPostgres(showStore(url))
  if (url === undefined || (workersId !== undefined && storeSchema(url) === undefined))
    return { schema: '"greenroom"', id: workersId, description: `the store of '${kind.name}' in the schema greenroom` }
  const opening = openedPlaces.ensure(runtime, () =>
    runtime.scope.runInStartContext(() => readPlace(runtime, url, kind)),
  )
  return await untilCancelled(currentScope(), opening)
}

/** Opens the store for a moment, which also creates a new one. After a failure, the next request tries again. */
async function readPlace(runtime: ActorRuntime, url: string, { meta }: Kind): Promise<StorePlace> {
  try {
    await using store = await openStore(url, { from: [meta.url] })
    return placeOf(store, schemaOf(store))
  } catch (error) {
    openedPlaces.delete(runtime)
    throw error
  }
}
