import { checkFilter } from '../durable/kind/check-filter.ts'
import { ENTITY_CALL_MS, LIST } from '../durable/kind/protocol.ts'
import type { EntityFilter, EntityQuery, FoundEntity } from '../durable/kind/query-types.ts'
import { InvalidArgument } from '../node/errors/errors.ts'
import * as option from '../node/input/option-types.ts'
import { readOptions, showGiven } from '../node/input/read-options.ts'
import { CancelScope } from '../node/scopes/cancel-scope.ts'
import { CALL_OPTIONS, type Layered, layerOptions, NO_OPTIONS } from '../rpc/caller/call-options.ts'
import { CallScope } from '../rpc/caller/call-scope.ts'
import type { Directory } from './directory.ts'
import { listing } from '../rpc/streams/watcher.ts'
import { EntityAttempts } from './entity-attempts.ts'
import type { Session } from './session.ts'
import type { WebEntities, WebEntityOptions, WebPortal } from './types.ts'

/** Entities that a page asks for at a time. After a lost connection it asks for those again. @limit Internal */
const LIST_SLICE = 250
/** A query may wait for a repair as long as a call waits, and its own error then says more than a timeout. */
const QUERY_MS = ENTITY_CALL_MS + 10_000

type Options = Omit<WebEntityOptions, 'id'>

/** A kind's handle. The gateway routes a user's queries. An invited page asks any member. */
export class PageEntities<State> implements WebEntities<State> {
  readonly kind: string
  readonly #session: Session
  readonly #directory: Directory
  readonly #options: Layered<Options>

  constructor(session: Session, directory: Directory, kind: string, options: Layered<Options> = NO_OPTIONS) {
    if (typeof kind !== 'string' || !/^[\w.-]{1,64}$/.test(kind))
      throw new InvalidArgument(`mesh.entities takes a kind such as 'cart', got ${showGiven(kind)}`)
    this.kind = kind
    this.#session = session
    this.#directory = directory
    this.#options = options
  }

  list(query: EntityQuery = {}): AsyncGenerator<FoundEntity<State>, void> {
    return listing('listing entities', this.#list(query))
  }

  async *#list(query: EntityQuery): AsyncGenerator<FoundEntity<State>, void> {
    checkFilter('list', query)
    let { cursor } = query
    let left = option.number('a whole number from 0', (value) => value >= 0)(query.limit ?? Infinity, 'limit')
    while (left > 0) {
      const limit = Math.min(left, LIST_SLICE)
      const found = (await this.#request({ ...query, cursor, limit })) as FoundEntity<State>[]
      if (found.length > 0) cursor = found.at(-1)!.cursor
      left = found.length < limit ? 0 : left - limit
      yield* found
    }
  }

  async count(filter: EntityFilter = {}): Promise<number> {
    checkFilter('count', filter)
    const [count] = await this.#request({ ...filter, count: true })
    return count as number
  }

  with(options: Options): WebEntities<State> {
    const checked = readOptions('entities.with', options, { signal: option.signal, timeoutMs: CALL_OPTIONS.timeoutMs })
    return new PageEntities(this.#session, this.#directory, this.kind, layerOptions(this.#options, checked))
  }

  async #request(request: object): Promise<unknown[]> {
    const { timeoutMs = QUERY_MS, signals } = this.#options
    const functionId = `${this.kind}#${LIST}`
    const scope = new CallScope(
      this.#session.scope,
      new CancelScope(),
      { signals, timeoutMs },
      `listing the entities '${this.kind}'`,
    )
    const read = async (portal: WebPortal): Promise<unknown[]> => await readAll(portal.stream(functionId, request))
    const attempts = new EntityAttempts(this.#session, this.#directory, this.kind)
    return await scope.translate(attempts.request(functionId, scope, read))
  }
}

async function readAll(stream: AsyncIterable<unknown>): Promise<unknown[]> {
  const items = []
  for await (const item of stream) items.push(item)
  return items
}
