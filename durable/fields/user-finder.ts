// A user's answer must depend only on the views that `allow` lets them have. So a field that a view could hide is never
// given to the store: it is computed from each view, and tested here.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { warnRarely } from '../../node/actor/warn-rarely.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { isAnswer, LIST } from '../kind/protocol.ts'
import { fromBytes, pack, splitPath, STORE_PAGE, toBytes } from '../store/format.ts'
import { type FoundRow, isSelected } from '../store/match-rows.ts'
import { refuseNewer, shownStateOf } from '../transaction/transaction.ts'
import { showUser } from '../transaction/user-access.ts'
import { type Finder, QueryRefused } from './finder.ts'
import type { FieldValues } from './kind-fields.ts'
import { type Page, PageBuilder } from './page-builder.ts'
import { type Query, usedFields } from './read-query.ts'

/** Each read of the store asks for this many times the rows of the last, because `allow` may refuse most. */
const READ_GROWTH = 4

/** Runs one query for a user. Each row that it returns has the encoded view as its state. */
export class UserFinder {
  readonly #finder: Finder
  readonly #user: string
  readonly #choicesTag: string | undefined
  readonly #query: Query
  /** The fields of the query that the view could hide. */
  readonly #private: readonly string[]

  constructor(finder: Finder, user: string, query: Query, choicesTag: string | undefined) {
    const { view, publicFields } = finder.kind
    this.#finder = finder
    this.#user = user
    this.#choicesTag = choicesTag
    this.#query = query
    this.#private = view === undefined ? [] : usedFields(query).filter((name) => !publicFields.includes(name))
  }

  async page(limit: number): Promise<Page> {
    const builder = new PageBuilder({ order: this.#query.order, limit })
    for await (const row of this.#matches(limit)) {
      builder.add(row)
      if (this.#isSortedByStore() && builder.isFull) return { rows: builder.finish().rows, isLast: false }
    }
    return builder.finish()
  }

  async count(): Promise<number> {
    let count = 0
    for await (const _ of this.#matches(STORE_PAGE)) count += 1
    return count
  }

  #isSortedByStore(): boolean {
    return !this.#query.order.some(({ field }) => this.#private.includes(field))
  }

  async *#matches(firstLimit: number): AsyncGenerator<FoundRow> {
    const query = this.#query
    const where = query.where.filter(({ field }) => !this.#private.includes(field))
    const not = query.not?.filter(({ field }) => !this.#private.includes(field))
    // Even if the rows are sorted here, the store must give them their public fields.
    const order = query.order.filter(({ field }) => !this.#private.includes(field))
    let rest: Query = { ...query, where, not, order, after: this.#isSortedByStore() ? query.after : undefined }
    for (let limit = firstLimit; ; limit = Math.min(STORE_PAGE, READ_GROWTH * limit)) {
      const { rows, isLast } = await this.#finder.page(rest, limit)
      for (const row of rows) {
        const shown = this.#show(row)
        if (shown !== undefined && isSelected(query, shown)) yield shown
      }
      if (isLast) return
      rest = { ...rest, after: rows.at(-1) }
      await nextTurn()
      currentScope().throwIfCancelled()
    }
  }

  /** Returns undefined if `allow` refuses. */
  #show(row: FoundRow): FoundRow | undefined {
    const { kind } = this.#finder
    const { path, version } = row
    const request = { kind, key: splitPath(path).key, name: LIST, user: this.#user, choicesTag: this.#choicesTag }
    const readState = (): unknown => shownStateOf(kind, { version, state: fromBytes(row.state) })
    const reply =
      refuseNewer(kind, `${kind.name}/…`, version) ??
      showUser(request, readState, (sent, view) => ({ view, state: toBytes(pack(sent, 'view')) }))
    if (isAnswer(reply)) return { ...row, state: reply[0].state, values: this.#valuesOf(row, reply[0].view) }
    if (reply.code === 'NOT_ALLOWED') return undefined
    throw new QueryRefused(reply)
  }

  #valuesOf(row: FoundRow, view: unknown): FieldValues {
    if (this.#private.length === 0) return row.values
    const { kind, upkeep } = this.#finder
    try {
      const ofView = upkeep!.fields.valuesOfView(view)
      return { ...row.values, ...Object.fromEntries(this.#private.map((name) => [name, ofView[name]!])) }
    } catch (error) {
      const cure = `let it work on views too, or list ${this.#private.join(', ')} in 'publicFields'`
      warnRarely(
        kind,
        'pages',
        `a user's query has failed, because 'fields' of '${kind.name}' fails on a view (${cure})`,
        error,
      )
      throw new QueryRefused({
        code: 'UNREADABLE',
        message: `this query of '${kind.name}' has failed: the service's log says why`,
      })
    }
  }
}
