import { groupOfKind } from '../../discovery/records/overflow.ts'
import type { Committed, GuestEntities } from '../../features/gateway/guest-entities.ts'
import { aboutRequest } from '../../node/errors/error-source.ts'
import {
  ActorDied,
  Cancelled,
  DeadlineExceeded,
  GreenroomError,
  InvalidArgument,
  LimitExceeded,
  NotGranted,
  ProtocolError,
  RemoteActorError,
} from '../../node/errors/errors.ts'
import { readOptions } from '../../node/input/read-options.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { errorScreenOf } from '../../rpc/access/users.ts'
import { NO_OPTIONS } from '../../rpc/caller/call-options.ts'
import type { CallScope } from '../../rpc/caller/call-scope.ts'
import { isStream } from '../../rpc/streams/stream-sources.ts'
import { readAddress, REQUEST_OPTIONS } from '../kind/address.ts'
import { type CallOrder, isCallOrder, PRESENCE, type QueryRequest, READ, WATCH } from '../kind/protocol.ts'
import type { FoundEntity } from '../kind/query-types.ts'
import { pathOf } from '../store/format.ts'
import { StoreFailed } from '../store/store.ts'
import { chooseView, choosingViews } from './choose-view.ts'
import type { EntityClient } from './client.ts'

/** The messages of these errors name the database, or keys and counts that a page may not know. */
const PRIVATE_ERRORS: ReadonlySet<string> = new Set([
  'STORE_FAILED',
  'STORE_MISMATCH',
  'STATE_TOO_NEW',
  'FIELDS_STALE',
  'FIELDS_FAILED',
])

/** Routes the requests of a gateway's pages as an actor routes its own. It needs none of the kinds' code. */
export class GatewayEntities implements GuestEntities {
  readonly #runtime: ActorRuntime
  readonly #client: EntityClient

  constructor(runtime: ActorRuntime, client: EntityClient) {
    this.#runtime = runtime
    this.#client = client
  }

  async callInOrder(functionId: string, [place, ...args]: readonly unknown[]): Promise<Committed | undefined> {
    const [key, id, order] = Array.isArray(place) ? (place as unknown[]) : []
    if (typeof key !== 'string' || !isCallOrder(order)) throw new ProtocolError("a call's place has the wrong shape")
    const [token, after, closes, isNew] = order
    // A call with an id of the page's choice never counts as new, because another page may have used that id.
    const checked = [token, after, closes, isNew && id === null] as const
    try {
      return { key, value: await this.call(functionId, [{ key, id: id ?? token }, ...args], checked) }
    } catch (error) {
      if (error instanceof GreenroomError && error.code === 'OUT_OF_ORDER') return undefined
      throw error
    }
  }

  async call(functionId: string, [to, ...args]: readonly unknown[], order?: CallOrder): Promise<unknown> {
    try {
      const { kind, name } = this.#requireServed(functionId)
      const { key, ...options } = readAddress(to)
      const path = pathOf(kind, key)
      if (name === READ)
        return chooseView(errorScreenOf(currentScope()), { kind, key }, await this.#client.read(kind, key, NO_OPTIONS))
      if (name.startsWith('$')) throw new InvalidArgument(`${functionId} does not return a value`)
      if (args.some(isStream)) throw new InvalidArgument('a function of an entity takes no streams: pass a value')
      return await this.#client.run({ kind, key, path }, name, args, {
        ...NO_OPTIONS,
        ...options,
        ...(order && { order }),
      })
    } catch (error) {
      throw this.#explain(error)
    }
  }

  async *list(functionId: string, [range]: readonly unknown[]): AsyncGenerator<unknown, void> {
    try {
      const { kind } = this.#requireServed(functionId)
      const screen = errorScreenOf(currentScope())
      const items = this.#client.list(kind, readOptions<QueryRequest>('list', range ?? {}, REQUEST_OPTIONS))
      for await (const item of items as AsyncIterable<FoundEntity<unknown> | number>)
        yield typeof item === 'number'
          ? item
          : { ...item, state: chooseView(screen, { kind, key: item.key }, item.state) }
    } catch (error) {
      throw this.#explain(error)
    }
  }

  async *followRun(functionId: string, [to]: readonly unknown[]): AsyncGenerator<unknown, void> {
    try {
      const { kind } = this.#requireServed(functionId)
      const { key } = readAddress(to)
      const { followRun } = await import('./follow-run.ts')
      yield* followRun(this.#client.directory.replicasOf(kind), { workflow: kind, key }, this.#runtime.drain)
    } catch (error) {
      throw this.#explainEndOfWatch(error)
    }
  }

  async follow(
    functionId: string,
    key: string,
    scope: CallScope,
    onValue: (bytes: Uint8Array) => void,
  ): Promise<never> {
    try {
      const { kind, name } = this.#requireServed(functionId)
      const onView = choosingViews(errorScreenOf(scope), { kind, key }, onValue)
      return await this.#client.followShared({ kind, name: name === PRESENCE ? PRESENCE : WATCH, key }, scope, onView)
    } catch (error) {
      throw this.#explainEndOfWatch(error)
    }
  }

  /** Throws at once if the kind has no replica. The page does the waiting, so that invented kinds cost the gateway nothing. */
  #requireServed(functionId: string): { readonly kind: string; readonly name: string } {
    const [kind = '', name = ''] = functionId.split('#')
    if (this.#runtime.discovery.directory.members(groupOfKind(kind)).length > 0) return { kind, name }
    throw new GreenroomError('NO_MEMBER', `no actor serves the entity '${kind}': start one that has it in its modules`)
  }

  /** Turns an outage into ActorDied, after which a page opens its watch again. Only an actor's watch fails in an outage. */
  #explainEndOfWatch(error: unknown): unknown {
    const isTransient = error instanceof DeadlineExceeded || (error instanceof StoreFailed && error.isTransient)
    if (!isTransient) return this.#explain(error)
    return new ActorDied(this.#runtime.self, 'it cannot serve the watch for now', { mayHaveRun: false, lost: true })
  }

  /** Gives an error the form that it has when a member forwards a page's call. */
  #explain(error: unknown): unknown {
    const code = error instanceof GreenroomError ? error.code : ''
    const isPassedOn = [RemoteActorError, ActorDied, Cancelled, NotGranted, LimitExceeded].some(
      (one) => error instanceof one,
    )
    if (isPassedOn || code === 'NO_MEMBER' || code === 'OUT_OF_ORDER') return error
    const cause = PRIVATE_ERRORS.has(code) ? withoutDetails(error as GreenroomError) : error
    return new RemoteActorError(this.#runtime.self, [], aboutRequest(cause), '')
  }
}

function withoutDetails(error: GreenroomError): GreenroomError {
  const plain = new GreenroomError(error.code, `the service cannot use its stored data (${error.code}): try later`)
  return error instanceof StoreFailed ? Object.assign(plain, { isTransient: error.isTransient }) : plain
}
