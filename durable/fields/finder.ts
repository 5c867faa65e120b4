import { currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import type { Kind } from '../kind/kind.ts'
import { type Refusal, SORTED_PAGE } from '../kind/protocol.ts'
import { STORE_PAGE } from '../store/format.ts'
import { givesOrder } from '../store/index-use.ts'
import { firstPage, type FoundRow, isFullPage, isSelected } from '../store/match-rows.ts'
import type { StoreFilter } from '../store/store-queries.ts'
import type { Store } from '../store/store.ts'
import { compareText, isInRange } from '../store/text-order.ts'
import { storeRefusal } from '../transaction/batches.ts'
import { chooseIndex } from './choose-index.ts'
import { type Page, PageBuilder } from './page-builder.ts'
import { readPage } from './read-page.ts'
import { type Query, usedFields } from './read-query.ts'
import { computeFields, loadRows } from './stale-rows.ts'
import { canQuery, type FieldUpkeep } from './upkeep.ts'

/** Ends a query with a refusal for its caller. */
export class QueryRefused extends Error {
  readonly refusal: Refusal

  constructor(refusal: Refusal) {
    super(refusal.message)
    this.refusal = refusal
  }
}

/**
 * Runs queries on the stored rows of a kind. The store selects among the rows with current fields. A few stale rows are
 * tested here, so the answer is complete even while an older replica writes. Each method throws {@link QueryRefused}.
 */
export class Finder {
  readonly kind: Kind
  /** Undefined if the kind has no fields. */
  readonly upkeep: FieldUpkeep | undefined
  readonly #store: Store

  constructor(kind: Kind, store: Store, upkeep: FieldUpkeep | undefined) {
    this.kind = kind
    this.upkeep = upkeep
    this.#store = store
  }

  largestPage(query: Query): number {
    const index = chooseIndex(this.kind.indexes, query)
    const isInOrder = query.order.length === 0 || (index !== undefined && givesOrder(index, query))
    return isInOrder || this.#store.supportsAnyLimit !== true ? STORE_PAGE : SORTED_PAGE
  }

  /** @param limit 1 to {@link largestPage} */
  async page(query: Query, limit: number): Promise<Page> {
    if (usedFields(query).length === 0) return await this.#pageByKeys(query, limit)
    const { order, after } = query
    const filter = this.#filterOf(query)
    const { rows, stale } = await this.#ask(readPage(this.#store, { ...filter, order, after, limit }))
    const current = { rows, isLast: !isFullPage(rows, limit) }
    if (stale.length === 0) return current
    const builder = new PageBuilder({ order, limit }, current)
    for await (const row of this.#staleMatches(query, stale)) builder.add(row)
    return builder.finish()
  }

  async count(query: Query): Promise<number> {
    const filter = this.#filterOf(query)
    const { count, stale } = await this.#ask(this.#store.countByFields!(filter))
    let matches = count
    for await (const _ of this.#staleMatches(query, stale)) matches += 1
    return matches
  }

  /** Reads a page in the order of keys. That needs no fields, so it also works during a repair, and on a store that cannot query. */
  async #pageByKeys({ prefix, afterPath, after }: Query, limit: number): Promise<Page> {
    const last = [afterPath, after?.path]
      .filter((path) => path !== undefined)
      .toSorted(compareText)
      .at(-1)
    const listed = await this.#ask(this.#store.list(prefix, last))
    return { rows: firstPage(listed, limit).map((row) => ({ ...row, values: {} })), isLast: listed.length === 0 }
  }

  #filterOf(query: Query): StoreFilter {
    const { kind, from, to, where, not, acceptsAnyVersion } = query
    if (!canQuery(this.#store)) {
      const message = `the store ${this.#store.location} cannot run queries: give it the methods queryByFields(), countByFields() and setFields(), or use list() without 'where' and 'orderBy'`
      throw new QueryRefused({ code: 'STORE_FAILED', message })
    }
    if (not !== undefined && this.#store.supportsNot !== true) {
      const message = `the store ${this.#store.location} cannot run a query with 'not': use 'in', or let the store apply a filter's 'not' and set its 'supportsNot'`
      throw new QueryRefused({ code: 'STORE_FAILED', message })
    }
    if (usedFields(query).length === 0) return { kind, from, to, where, version: 0 }
    const { version, problem, fields } = this.upkeep!
    if (version !== undefined)
      return { kind, from, to, where, not, version, acceptsAnyVersion, index: chooseIndex(fields.kind.indexes, query) }
    throw new QueryRefused({
      code: 'UNAVAILABLE',
      message: `the fields of '${kind}' could not be declared, because ${problem}`,
    })
  }

  async *#staleMatches(query: Query, stale: readonly string[]): AsyncGenerator<FoundRow> {
    if (stale.length === 0) return
    const upkeep = this.upkeep!
    upkeep.onStaleRows()
    if (stale.length >= STORE_PAGE)
      throw new QueryRefused({ code: 'FIELDS_STALE', message: await this.#ask(upkeep.describeWait()) })
    const rows = loadRows(
      this.#store,
      stale.filter((path) => isInRange(path, query)),
    )
    for (let next = await this.#ask(rows.next()); next.done !== true; next = await this.#ask(rows.next())) {
      const row = next.value
      const computed = await this.#ask(computeFields(this.#store, upkeep.fields, row))
      if (computed.type === 'refused') throw new QueryRefused(computed.refusal)
      const { values } = computed
      if (isSelected(query, { path: row.path, values })) yield { ...row, values }
    }
  }

  async #ask<T>(request: Promise<T>): Promise<T> {
    const scope = currentScope()
    try {
      return await untilCancelled(scope, request)
    } catch (error) {
      scope.throwIfCancelled()
      throw new QueryRefused(storeRefusal(error))
    }
  }
}
