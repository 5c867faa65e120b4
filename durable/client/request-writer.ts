// Writes a start, a signal or a cancel into an application's transaction. workflow/inbox/ applies it after the commit.
import { InvalidArgument } from '../../node/errors/errors.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { currentTracing } from '../../node/scopes/tracing.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { actingUser } from '../../rpc/access/users.ts'
import { currentUser } from '../../rpc/callee/current-user.ts'
import { checkArguments } from '../../rpc/functions/check-arguments.ts'
import type { Kind } from '../kind/kind.ts'
import { checkName, checkRootKey, isQueueKey } from '../kind/run-names.ts'
import type { SqlRequest, StartMode } from '../kind/run-requests.ts'
import type { SqlTransaction } from '../kind/sql-transaction.ts'
import { signalSchemas } from '../kind/workflow-definition.ts'
import { pathOf } from '../store/format.ts'
import { encodeValue } from '../workflow/format/journal.ts'
import { sqlRunnerOf } from '../sql/clients.ts'
import { bindFunction } from '../sql/store-function.ts'
import { checkStartArguments, checkStarts } from './check-starts.ts'
import { findPlace } from './find-place.ts'
import type { ListedStart, StartList } from './start-list.ts'

export class RequestWriter {
  readonly #runtime: ActorRuntime
  /** The last write of each transaction. The next waits for it, so that those of a `Promise.all` keep their order. */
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

/** Throws now what a replica could only log. Returns the request with its schemas' outputs. */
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
