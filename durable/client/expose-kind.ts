// What entities and workflows have in common: a name, the functions that replicas serve, and queries.
import { InvalidArgument } from '../../node/errors/errors.ts'
import { readOptions, showGiven } from '../../node/input/read-options.ts'
import { currentUser } from '../../rpc/callee/current-user.ts'
import { setServedKey } from '../../rpc/callee/task.ts'
import { NO_OPTIONS } from '../../rpc/caller/call-options.ts'
import { type AnyFunction, durableFunctions, expose, type ExposedModule } from '../../rpc/functions/exposed.ts'
import { installCopy, keepsServedCopy, recordCopy } from '../../rpc/functions/module-copies.ts'
import { COUNT_OPTIONS, LIST_OPTIONS, readAddress, readEraseOptions, REQUEST_OPTIONS } from '../kind/address.ts'
import { checkFilter } from '../kind/check-filter.ts'
import { type Kind, kinds } from '../kind/kind.ts'
import {
  type BatchedStart,
  LIST,
  MAX_BATCH_STARTS,
  PRESENCE,
  type QueryRequest,
  READ,
  WATCH,
} from '../kind/protocol.ts'
import type { EntityFilter, EntityQuery, Erased } from '../kind/query-types.ts'
import { replicaHere } from '../replica/replica-state.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { trackCall } from '../../node/scopes/open-work.ts'
import { listing } from '../../rpc/streams/watcher.ts'
import { Handle, loadClient } from './handle.ts'

export interface ExposedKind {
  /** A copy, which the caller may extend. */
  readonly module: ExposedModule
  readonly list: (query?: EntityQuery) => AsyncGenerator<unknown, void>
  readonly count: (filter?: EntityFilter) => Promise<number>
  readonly erase: (selection: unknown) => Promise<Erased>
}

/** @throws InvalidArgument */
export function checkKindName(meta: Kind['meta'], name: string, what: 'kind' | 'workflow'): void {
  if (typeof name !== 'string' || !/^[\w.-]{1,64}$/.test(name))
    throw new InvalidArgument(`a ${what} has 1 to 64 letters, digits, '_', '.' or '-', got ${showGiven(name)}`)
  if (kinds.get(name)?.meta === meta) throw new InvalidArgument(`the ${what} '${name}' is declared twice: rename one`)
}

/** Declares a kind in this process. @param more further functions for its replicas to serve */
export function exposeKind(kind: Kind, more: Readonly<Record<string, AnyFunction>> = {}): ExposedKind {
  const functions = { ...servedFunctions(kind), ...more }
  const exposed = expose(kind.meta, functions, kind.name)
  for (const name of Object.keys(functions)) durableFunctions.add(`${kind.name}#${name}`)
  const module = { ...exposed }
  installKind(kind)
  recordCopy(module, () => {
    installCopy(exposed)
    installKind(kind)
  })
  return {
    module,
    list(query = {}) {
      checkFilter('list', query)
      return listing(`listing the entities '${kind.name}'`, list(kind, readOptions('list', query, LIST_OPTIONS)))
    },
    count: (filter = {}) => trackCall(currentScope(), `counting the entities '${kind.name}'`, count(kind, filter)),
    erase: (selection) => trackCall(currentScope(), `erasing entities '${kind.name}'`, erase(kind, selection)),
  }
}

function installKind(kind: Kind): void {
  if (!kinds.has(kind.name) || !keepsServedCopy(kind.name)) kinds.set(kind.name, kind)
}

async function* list(kind: Kind, request: QueryRequest): AsyncGenerator<unknown, void> {
  yield* (await loadClient()).list(kind.name, request)
}

async function count(kind: Kind, filter: EntityFilter): Promise<number> {
  checkFilter('count', filter)
  const [total] = await Array.fromAsync(list(kind, { ...readOptions('count', filter, COUNT_OPTIONS), count: true }))
  return total as number
}

async function erase(kind: Kind, selection: unknown): Promise<Erased> {
  const options = readEraseOptions(selection)
  return await (await loadClient()).erase(kind.name, options)
}

/**
 * The functions that a replica exposes. Their first argument is a list if the caller has routed the call. Otherwise, as
 * from the command or a page, this replica acts as the caller.
 */
function servedFunctions(kind: Kind): Record<string, AnyFunction> {
  // Names with '$' are a workflow's internal messages, which only its sends and its replicas call.
  const names = [...kind.functions.keys()].filter((name) => !name.startsWith('$'))
  const served = names.map((name): [string, AnyFunction] => [
    name,
    async (to: unknown, ...args: unknown[]) =>
      await (Array.isArray(to) ? serveRouted(kind, name, to, args) : handleOf(kind, to).call(name, args)),
  ])
  return {
    ...Object.fromEntries(served),
    async [READ](to: unknown) {
      return await (Array.isArray(to) ? replicaHere().read(kind, to[0], to[1]) : handleOf(kind, to).read())
    },
    async *[WATCH](to: unknown) {
      refuseUser()
      yield* Array.isArray(to) ? replicaHere().watch(kind, to[0]) : handleOf(kind, to).follow(WATCH, true)
    },
    async *[PRESENCE](to: unknown) {
      const isRouted = Array.isArray(to)
      for await (const users of handleOf(kind, isRouted ? to[0] : to).follow(PRESENCE, true))
        yield isRouted ? [users] : users
    },
    async *[LIST](request: unknown = {}) {
      if (Array.isArray(request)) return yield* serveList(kind, request[0], request[1])
      refuseUser()
      yield* list(kind, readOptions('list', request as QueryRequest, REQUEST_OPTIONS))
    },
  }
}

function serveRouted(kind: Kind, name: string, to: unknown[], args: unknown[]): Promise<unknown> {
  const isBatch = Array.isArray(to[0]) && kind.workflow !== undefined && (name === 'start' || name === 'startWith')
  return isBatch ? serveBatch(kind, name, to) : replicaHere().call(kind, name, to, args)
}

/** Returns the reply of each start, or null if it has thrown. The caller then repeats it alone, and gets the error. */
async function serveBatch(kind: Kind, name: string, starts: unknown[]): Promise<unknown> {
  refuseUser()
  if (starts.length > MAX_BATCH_STARTS || !starts.every((start) => Array.isArray(start) && Array.isArray(start[0])))
    throw new InvalidArgument(`the first argument must be a key, or at most ${MAX_BATCH_STARTS} starts from startMany`)
  const replica = replicaHere()
  const replies = (starts as BatchedStart[]).map(([envelope, ...args]) => replica.call(kind, name, envelope, args))
  return await Promise.all(replies.map((reply) => reply.catch(() => null)))
}

async function* serveList(kind: Kind, routed: unknown, choicesTag?: string): AsyncGenerator<unknown, void> {
  const { query } = (routed ?? {}) as { query?: QueryRequest }
  if (query === undefined)
    yield* replicaHere().list(kind, readOptions('list', routed as EntityQuery, LIST_OPTIONS), choicesTag)
  else yield await replicaHere().query(kind, readOptions('list', query, REQUEST_OPTIONS), choicesTag)
}

/** @param to a key, or `{ key, id }` */
export function handleOf(kind: Kind, to: unknown): Handle<unknown> {
  refuseUser()
  const { key, ...options } = readAddress(to)
  setServedKey(key)
  return new Handle(kind, key, { ...NO_OPTIONS, ...options })
}

/** Guards the forms of a request that do not ask `allow`. A gateway sends none of them for a user. */
function refuseUser(): void {
  if (currentUser() !== undefined)
    throw new InvalidArgument("a user reaches an entity through its handle, and not through a replica's portal")
}
