import { checkFilter } from '../durable/kind/check-filter.ts'
import { ENTITY_CALL_MS, LIST, SORTED_PAGE } from '../durable/kind/protocol.ts'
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
/** A sort may read the whole kind for each slice. So each slice of a sorted list is this many times the last. */
const SLICE_GROWTH = 4
/** A larger slice is cut after this share of the timeout, which is meant for `LIST_SLICE` entities. */
const SLICE_TIME_SHARE = 0.25
/** A query may wait for a repair as long as a call waits, and its own error then says more than a timeout. */
const QUERY_MS = ENTITY_CALL_MS + 10_000

type Options = Omit<WebEntityOptions, 'id'>
type Slice<T> = { readonly items: T[]; readonly isCut: boolean }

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
    const largest = query.orderBy === undefined ? LIST_SLICE : SORTED_PAGE
    for (let size = LIST_SLICE; left > 0; size = Math.min(SLICE_GROWTH * size, largest)) {
      const limit = Math.min(left, size)
      const { items, isCut } = await this.#request<FoundEntity<State>>({ ...query, cursor, limit })
      if (items.length > 0) cursor = items.at(-1)!.cursor
      left = items.length === limit || isCut ? left - items.length : 0
      yield* items
    }
  }

  async count(filter: EntityFilter = {}): Promise<number> {
    checkFilter('count', filter)
    const { items } = await this.#request<number>({ ...filter, count: true })
    return items[0]!
  }

  with(options: Options): WebEntities<State> {
    const checked = readOptions('entities.with', options, { signal: option.signal, timeoutMs: CALL_OPTIONS.timeoutMs })
    return new PageEntities(this.#session, this.#directory, this.kind, layerOptions(this.#options, checked))
  }

  async #request<T>(request: object): Promise<Slice<T>> {
    const { timeoutMs = QUERY_MS, signals } = this.#options
    const functionId = `${this.kind}#${LIST}`
    const scope = new CallScope(
      this.#session.scope,
      new CancelScope(),
      { signals, timeoutMs },
      `listing the entities '${this.kind}'`,
    )
    const cutAt = performance.now() + SLICE_TIME_SHARE * timeoutMs
    const read = (portal: WebPortal): Promise<Slice<T>> => readSlice(portal.stream(functionId, request), cutAt)
    const attempts = new EntityAttempts(this.#session, this.#directory, this.kind)
    return await scope.translate(attempts.request(functionId, scope, read))
  }
}

async function readSlice<T>(stream: AsyncIterable<unknown>, cutAt: number): Promise<Slice<T>> {
  const items: T[] = []
  for await (const item of stream) {
    items.push(item as T)
    if (items.length >= LIST_SLICE && performance.now() > cutAt) return { items, isCut: true }
  }
  return { items, isCut: false }
}
