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
import type { SqlRequest } from '../kind/run-requests.ts'
import type { SqlTransaction } from '../kind/sql-transaction.ts'
import { signalSchemas } from '../kind/workflow-definition.ts'
import { pathOf } from '../store/format.ts'
import { checkStart } from '../workflow/check-start.ts'
import { encodeValue } from '../workflow/journal.ts'
import { sqlRunnerOf } from '../sql/clients.ts'
import { bindFunction } from '../sql/store-function.ts'
import { findPlace } from './find-place.ts'

export class RequestWriter {
  readonly #runtime: ActorRuntime
  /** The last write of each transaction. The next waits for it, so that those of a `Promise.all` keep their order. */
  readonly #lastWrites = new WeakMap<SqlTransaction, Promise<void>>()

  constructor(runtime: ActorRuntime) {
    this.#runtime = runtime
  }

  /** @throws InvalidArgument, LimitExceeded, StoreFailed, GreenroomError `STORE_MISMATCH`, or the client's own error */
  async write(transaction: SqlTransaction, kind: Kind, key: string, request: SqlRequest): Promise<void> {
    const write = (): Promise<void> => this.#write(transaction, kind, key, request)
    // The previous write's caller has its error.
    const writing = this.#lastWrites.get(transaction)?.then(write, write) ?? write()
    this.#lastWrites.set(transaction, writing)
    await writing
  }

  async #write(transaction: SqlTransaction, kind: Kind, key: string, request: SqlRequest): Promise<void> {
    const scope = currentScope()
    scope.throwIfCancelled()
    const run = sqlRunnerOf(transaction)
    const checked = await check(kind, key, request)
    const origin = { user: actingUser(scope) ?? currentUser(), trace: currentTracing()?.trace }
    const payload = encodeValue({ ...checked, origin }, `the ${request.type} of ${kind.name}`)
    const place = await findPlace(this.#runtime, kind)
    const insert = await bindFunction(run, place, 'request')
    await insert(pathOf(kind.name, key), payload)
  }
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
  const schemas = kind.schemasOf('start')
  const args = schemas === undefined ? request.args : await checkArguments(`${kind.name}#start`, schemas, request.args)
  checkStart(kind, args)
  return { ...request, args }
}
