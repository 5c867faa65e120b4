import { types } from 'node:util'
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { type OptionTypes, readOptions, renamedTo, showGiven } from '../../node/input/read-options.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { currentUser } from '../../rpc/callee/current-user.ts'
import { type Layered, layerOptions, NO_OPTIONS } from '../../rpc/caller/call-options.ts'
import { copyArguments } from '../../rpc/caller/request.ts'
import { isPlain } from '../../rpc/codec/transferable.ts'
import { UNSENDABLE } from '../../rpc/codec/unsupported-values.ts'
import { type AnyFunction, expose } from '../../rpc/functions/exposed.ts'
import type { Replica } from '../replica/replica.ts'
import { pathOf, storedText } from '../store/format.ts'
import { COUNT_OPTIONS, idType, LIST_OPTIONS, readAddress, readEraseOptions, REQUEST_OPTIONS } from './address.ts'
import type { EntityClient } from './client/client.ts'
import type { EntityMigration, EntityOptions } from './entity-options.ts'
import type { Entity, EntityCallOptions, EntityFunction, EntityKind } from './entity-types.ts'
import { entityClients, replicaState } from './feature.ts'
import { Kind, KIND, kinds } from './kind.ts'
import { IDEMPOTENT_MS, LIST, MAX_ENTITY_ID_BYTES, PRESENCE, type QueryRequest, READ, WATCH } from './protocol.ts'
import type { AnyFields, EntityFilter, EntityQuery, Erased, FieldValue } from './query-types.ts'
import { readEntityOptions } from './read-entity-options.ts'
import type { AnyFunctions, ArgumentsOf, LastMigrationCheck } from './type-checks.ts'

const timeoutMs = option.milliseconds(0, IDEMPOTENT_MS)
const CALL_OPTIONS: OptionTypes<EntityCallOptions> = {
  timeoutMs,
  timeout: renamedTo('timeoutMs', timeoutMs),
  signal: option.signal,
  id: idType,
  fresh: option.boolean,
}

/**
 * Declares a kind of entity: durable state under each key, with functions that run on it as transactions.
 *
 * Calls to one key run in turn, and each commits once, whatever dies. But **a function may run twice**, so effects on
 * the outside world belong in a timer, keyed by `self.callId`. See docs/guides/entities.md.
 *
 * @param meta the module's own `import.meta`
 * @param kind 1 to 64 letters, digits, `_`, `.` or `-`. It is stored with the data, and is the functions' namespace.
 * @param functions by name. Timers store these names.
 * @throws InvalidArgument if an argument is invalid, or the kind is taken
 * @example
 * ```ts
 * export function deposit(self: Self<{ cents: number }>, cents: number): number {
 *   return (self.state.cents += cents)
 * }
 * export const accounts = entity(import.meta, 'account', { deposit }, { initial: () => ({ cents: 0 }) })
 *
 * await run(() => accounts.get('ada').run(deposit, 500), { modules: [accounts], store: 'sqlite:bank.db' })
 * ```
 */
export function entity<
  State,
  Functions = AnyFunctions,
  Migrations extends readonly [] | readonly EntityMigration[] = readonly EntityMigration[],
  Fields extends { readonly [Name in keyof Fields]: FieldValue | undefined } = AnyFields,
>(
  meta: { readonly url: string },
  kind: string,
  functions: Functions & Readonly<Record<string, EntityFunction<State>>>,
  options: EntityOptions<NoInfer<State>, NoInfer<Functions>, Fields> & {
    readonly migrations?: Migrations & NoInfer<LastMigrationCheck<State, Migrations>>
  },
): EntityKind<State, ArgumentsOf<Functions[keyof Functions]>, Fields> {
  const declared = declare(meta, kind, functions, options as EntityOptions<unknown>)
  const module = expose(meta, servedFunctions(declared), kind)
  kinds.set(kind, declared)
  // The methods are not enumerable, because a module is copied to the actors that serve it.
  return Object.defineProperties(
    { ...module },
    {
      get: { value: (key: string) => new Handle(declared, key, NO_OPTIONS) },
      list: { value: (query: EntityQuery = {}) => list(declared, readOptions('list', query, LIST_OPTIONS)) },
      count: { value: async (filter: EntityFilter = {}) => await count(declared, filter) },
      erase: { value: async (selection: unknown) => await erase(declared, selection) },
    },
  ) as EntityKind<State, never, Fields>
}

function declare(meta: Kind['meta'], name: string, functions: object, given: EntityOptions<unknown>): Kind {
  if (typeof name !== 'string' || !/^[\w.-]{1,64}$/.test(name))
    throw new InvalidArgument(`a kind has 1 to 64 letters, digits, '_', '.' or '-', got ${showGiven(name)}`)
  if (kinds.get(name)?.meta === meta) throw new InvalidArgument(`the kind '${name}' is declared twice: rename one`)
  if (typeof functions !== 'object' || functions === null || Array.isArray(functions))
    throw new InvalidArgument(`entity takes functions by name, as in { deposit }, got ${showGiven(functions)}`)
  for (const [key, fn] of Object.entries(functions)) {
    const what = `the function '${key}' of '${name}'`
    if (storedText(key, what, MAX_ENTITY_ID_BYTES) !== key || key.startsWith('$'))
      throw new InvalidArgument(`${what} begins with '$' or has a control character: rename it`)
    if (typeof fn !== 'function') throw new InvalidArgument(`${what} must be a function, got ${showGiven(fn)}`)
    if (types.isGeneratorFunction(fn))
      throw new InvalidArgument(`${what} cannot stream: return a value, or use watch()`)
  }
  const byName: Kind['functions'] = new Map(Object.entries(functions))
  return new Kind(meta, name, byName, readEntityOptions(name, byName, given))
}

class Handle<State> implements Entity<State> {
  readonly kind: string
  readonly key: string
  readonly #kind: Kind
  readonly #path: string
  readonly #options: Layered<EntityCallOptions>

  constructor(kind: Kind, key: string, options: Layered<EntityCallOptions>) {
    this.#path = pathOf(kind.name, key)
    this.kind = kind.name
    this.key = key
    this.#kind = kind
    this.#options = options
  }

  get [KIND](): Kind {
    return this.#kind
  }

  get [UNSENDABLE](): string {
    return "an entity's handle (send its key, and call get(key) there)"
  }

  async run<Args extends unknown[], Result>(
    fn: EntityFunction<State, Args, Result>,
    ...args: Args
  ): Promise<Awaited<Result>> {
    return (await this.call(this.#kind.nameOf(fn), args)) as Awaited<Result>
  }

  async call(name: string, args: readonly unknown[]): Promise<unknown> {
    // A repeat must send the values that the call was given.
    const values = args.every(isPlain) ? args : copyArguments(args)
    const client = entityClients.of(currentRuntime()) ?? (await loadClient())
    return await client.run({ kind: this.kind, key: this.key, path: this.#path }, name, values, this.#options)
  }

  async read(): Promise<State> {
    return (await (await loadClient()).read(this.kind, this.key, this.#options)) as State
  }

  watch(): AsyncGenerator<State, void> {
    return this.follow(WATCH, false) as AsyncGenerator<State, void>
  }

  presence(): AsyncGenerator<string[], void> {
    return this.follow(PRESENCE, false) as AsyncGenerator<string[], void>
  }

  async *follow(name: typeof WATCH | typeof PRESENCE, isForwarded: boolean): AsyncGenerator<unknown, void> {
    yield* (await loadClient()).watch({ kind: this.kind, name, key: this.key }, this.#options, isForwarded)
  }

  with(options: EntityCallOptions): Handle<State> {
    const checked = readOptions('entity.with', options, CALL_OPTIONS)
    return new Handle(this.#kind, this.key, layerOptions(this.#options, checked))
  }
}

async function* list(kind: Kind, request: QueryRequest): AsyncGenerator<unknown, void> {
  yield* (await loadClient()).list(kind.name, request)
}

async function count(kind: Kind, filter: EntityFilter): Promise<number> {
  const [total] = await Array.fromAsync(list(kind, { ...readOptions('count', filter, COUNT_OPTIONS), count: true }))
  return total as number
}

async function erase(kind: Kind, selection: unknown): Promise<Erased> {
  const options = readEraseOptions(selection)
  return await (await loadClient()).erase(kind.name, options)
}

function loadClient(): Promise<EntityClient> {
  return entityClients.load(currentRuntime())
}

/**
 * The functions that a replica exposes. Their first argument is a list if the caller has routed the call. Otherwise, as
 * from the command or a page, this replica acts as the caller.
 */
function servedFunctions(kind: Kind): Record<string, AnyFunction> {
  const served = [...kind.functions.keys()].map((name): [string, AnyFunction] => [
    name,
    async (to: unknown, ...args: unknown[]) =>
      await (Array.isArray(to) ? replicaHere().call(kind, name, to, args) : handleOf(kind, to).call(name, args)),
  ])
  return {
    ...Object.fromEntries(served),
    async [READ](to: unknown) {
      return await (Array.isArray(to) ? replicaHere().read(kind, to[0]) : handleOf(kind, to).read())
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
      if (Array.isArray(request)) return yield* serveList(kind, request[0])
      refuseUser()
      yield* list(kind, readOptions('list', request as QueryRequest, REQUEST_OPTIONS))
    },
  }
}

async function* serveList(kind: Kind, routed: unknown): AsyncGenerator<unknown, void> {
  const { query } = (routed ?? {}) as { query?: QueryRequest }
  if (query === undefined) yield* replicaHere().list(kind, readOptions('list', routed as EntityQuery, LIST_OPTIONS))
  else yield await replicaHere().query(kind, readOptions('list', query, REQUEST_OPTIONS))
}

/** @param to a key, or `{ key, id }` */
function handleOf(kind: Kind, to: unknown): Handle<unknown> {
  refuseUser()
  const { key, ...options } = readAddress(to)
  return new Handle(kind, key, { ...NO_OPTIONS, ...options })
}

/** Guards the forms of a request that do not ask `allow`. A gateway sends none of them for a user. */
function refuseUser(): void {
  if (currentUser() !== undefined)
    throw new InvalidArgument("a user reaches an entity through its handle, and not through a replica's portal")
}

function replicaHere(): Replica {
  const runtime = currentRuntime()
  const replica = replicaState.of(runtime)
  if (replica !== undefined) return replica
  throw new InvalidArgument(`${runtime.self.name} has not opened its store yet: call it with a key`)
}
