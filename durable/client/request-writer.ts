// Writes a start, a signal or a cancel into an application's transaction. workflow/inbox/ applies it after the commit.
import { GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import { currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { currentTracing } from '../../node/scopes/tracing.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { settingsOf } from '../../nursery/runtime/feature.ts'
import { RuntimeState } from '../../nursery/runtime/runtime-state.ts'
import { actingUser } from '../../rpc/access/users.ts'
import { currentUser } from '../../rpc/callee/current-user.ts'
import { checkArguments } from '../../rpc/functions/check-arguments.ts'
import type { Kind } from '../kind/kind.ts'
import { checkName, checkRootKey, isQueueKey } from '../kind/run-names.ts'
import type { SqlRequest, StartMode } from '../kind/run-requests.ts'
import type { SqlTransaction } from '../kind/sql-transaction.ts'
import { signalSchemas } from '../kind/workflow-definition.ts'
import { replicaState } from '../replica/replica-state.ts'
import { storeIdOf } from '../routing/store-group.ts'
import { sqlRunnerOf } from '../sql/clients.ts'
import { bindFunction } from '../sql/store-function.ts'
import { needsPostgres, placeOf, type StorePlace } from '../sql/store-place.ts'
import { entityStore } from '../store/feature.ts'
import { pathOf } from '../store/format.ts'
import { schemaOf } from '../store/migrations.ts'
import { openStore } from '../store/open-store.ts'
import { showStore, storeSchema } from '../store/store-url.ts'
import { encodeValue } from '../workflow/format/journal.ts'
import { checkStartArguments, checkStarts } from './check-starts.ts'
import type { ListedStart, StartList } from './start-list.ts'

const openedPlaces = new RuntimeState<Promise<StorePlace>>()

export class RequestWriter {
  readonly #runtime: ActorRuntime
  /** The last write of each transaction. The next write waits for it, so that the writes of a `Promise.all` keep their order. */
  readonly #lastWrites = new WeakMap<SqlTransaction, Promise<void>>()

  constructor(runtime: ActorRuntime) {
    this.#runtime = runtime
  }

  /** @throws InvalidArgument, LimitExceeded, StoreFailed, GreenroomError `STORE_MISMATCH`, or the client's own error */
  async write(transaction: SqlTransaction, kind: Kind, key: string, request: SqlRequest): Promise<void> {
    await this.#inTurn(transaction, () => this.#write(transaction, kind, key, request))
  }

  /** Writes all starts or none, and sets their results. It throws as {@link write} does. */
  async writeStarts(transaction: SqlTransaction, kind: Kind, list: StartList, mode?: StartMode): Promise<void> {
    await this.#inTurn(transaction, () => this.#writeStarts(transaction, kind, list, mode))
  }

  async #inTurn(transaction: SqlTransaction, write: () => Promise<void>): Promise<void> {
    // The previous write's caller has its error.
    const writing = this.#lastWrites.get(transaction)?.then(write, write) ?? write()
    this.#lastWrites.set(transaction, writing)
    await writing
  }

  async #write(transaction: SqlTransaction, kind: Kind, key: string, request: SqlRequest): Promise<void> {
    currentScope().throwIfCancelled()
    const run = sqlRunnerOf(transaction)
    const payload = encodeRequest(kind, await check(kind, key, request))
    const place = await findPlace(this.#runtime, kind)
    const insert = await bindFunction(run, place, 'request')
    await insert(pathOf(kind.name, key), payload)
  }

  async #writeStarts(transaction: SqlTransaction, kind: Kind, list: StartList, mode?: StartMode): Promise<void> {
    const run = sqlRunnerOf(transaction)
    const payloads = new Map<ListedStart, Uint8Array>()
    await checkStarts(kind, list, (start, args) => {
      payloads.set(start, encodeRequest(kind, { type: 'start', args, mode }))
    })
    const place = await findPlace(this.#runtime, kind)
    const insert = await bindFunction(run, place, 'request')
    // This is the last cancel point, because a caller could absorb a cancel and commit half of the list.
    currentScope().throwIfCancelled()
    for (const batch of list.batches()) {
      await insert.each(batch.map((start) => [start.path, payloads.get(start)!]))
      for (const start of batch) start.result = true
    }
  }
}

function encodeRequest(kind: Kind, request: SqlRequest): Uint8Array {
  const origin = { user: actingUser(currentScope()) ?? currentUser(), trace: currentTracing()?.trace }
  return encodeValue({ ...request, origin }, `the ${request.type} of ${kind.name}`)
}

/**
 * Checks a request before its commit, after which a replica could only log the error. Returns the request with its
 * schemas' outputs.
 */
async function check(kind: Kind, key: string, request: SqlRequest): Promise<SqlRequest> {
  if (isQueueKey(key)) throw new InvalidArgument('this key is reserved for a queue: use another one')
  if (request.type === 'cancel') return request
  if (request.type === 'signal') {
    const name = checkName(request.name, "a signal's name")
    const schemas = signalSchemas(kind, name)
    if (schemas === undefined) return request
    const [, value] = await checkArguments(`${kind.name}#signal`, schemas, [name, request.value])
    return { ...request, value }
  }
  checkRootKey(key)
  return { ...request, args: await checkStartArguments(kind, request.args) }
}

/**
 * Finds the store that an application's transaction must reach.
 * @throws InvalidArgument, StoreFailed, or GreenroomError `STORE_MISMATCH`
 */
async function findPlace(runtime: ActorRuntime, kind: Kind): Promise<StorePlace> {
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
