// A user's answer must depend only on the views that `allow` lets them have. So a field that a view could hide is never
// given to the store: it is computed from each view, and tested here. If the views cannot give it, the query is refused.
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
import { type Query, readQuery, usedFields } from './read-query.ts'
import { ViewFields } from './view-fields.ts'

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
  #viewFields: ViewFields | undefined

  constructor(finder: Finder, user: string, query: Query, choicesTag: string | undefined) {
    const { view, publicFields } = finder.kind
    this.#finder = finder
    this.#user = user
    this.#choicesTag = choicesTag
    this.#query = query
    this.#private = view === undefined ? [] : usedFields(query).filter((name) => !publicFields.includes(name))
  }

  async page(limit: number): Promise<Page> {
    const page = await this.#fillPage(limit)
    await this.#settleDoubts()
    return page
  }

  async count(): Promise<number> {
    let count = 0
    for await (const row of this.#views(this.#query, STORE_PAGE)) if (isSelected(this.#query, row)) count += 1
    await this.#settleDoubts()
    return count
  }

  async #fillPage(limit: number): Promise<Page> {
    const { order } = this.#query
    const builder = new PageBuilder({ order, limit })
    for await (const row of this.#views(this.#query, this.isSortedByStore ? limit : STORE_PAGE)) {
      if (isSelected(this.#query, row)) builder.add(row)
      if (this.isSortedByStore && builder.isFull) return { rows: builder.finish().rows, isLast: false }
    }
    return builder.finish()
  }

  get isSortedByStore(): boolean {
    return !this.#query.order.some(({ field }) => this.#private.includes(field))
  }

  /** Yields the rows that the public fields select and `allow` admits. */
  async *#views(query: Query, firstLimit: number): AsyncGenerator<FoundRow> {
    this.#refuseIfAny(this.#private.find((name) => this.#isInNoView(name)))
    const where = query.where.filter(({ field }) => !this.#private.includes(field))
    const not = query.not?.filter(({ field }) => !this.#private.includes(field))
    // Even if the rows are sorted here, the store must give them their public fields.
    const order = query.order.filter(({ field }) => !this.#private.includes(field))
    let rest: Query = { ...query, where, not, order, after: this.isSortedByStore ? query.after : undefined }
    for (let limit = firstLimit; ; limit = Math.min(this.#finder.largestPage(rest), READ_GROWTH * limit)) {
      const { rows, isLast } = await this.#finder.page(rest, limit)
      for (const row of rows) {
        const shown = this.#show(row)
        if (shown !== undefined) yield shown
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
    return { ...row.values, ...Object.fromEntries(this.#private.map((name) => [name, this.#textOf(view, name)])) }
  }

  #textOf(view: unknown, name: string): string {
    this.#viewFields ??= new ViewFields(this.#finder.kind, this.#user)
    let text: string
    try {
      text = this.#viewFields.textOf(view, name)
    } catch (error) {
      throw this.#refusal(name, error)
    }
    if (!this.#viewFields.check(view, name, text)) throw this.#refusal(name)
    return text
  }

  /**
   * Refuses the query unless some view gives each doubtful field. The search widens to the whole kind, so that a narrow
   * query is not refused by chance.
   */
  async #settleDoubts(): Promise<void> {
    if (this.#viewFields?.doubtful === undefined) return
    for (const query of [{ ...this.#query, after: undefined }, readQuery(this.#query.kind, {})])
      for await (const _ of this.#views(query, STORE_PAGE)) if (this.#viewFields.doubtful === undefined) return
    this.#refuseIfAny(this.#viewFields.doubtful)
  }

  #refuseIfAny(name: string | undefined): void {
    if (name !== undefined) throw this.#refusal(name)
  }

  /** Builds a refusal, and logs it, because a web page may drop the error. @param error of `fields`, which only the log gets */
  #refusal(name: string, error?: unknown): QueryRefused {
    const { kind } = this.#finder
    const orShow = this.#isInNoView(name) ? '' : ", or let 'view' return what it is made of"
    const message = `a user cannot query '${kind.name}' by '${name}', because their view does not give that field: list it in 'publicFields' if it is no secret${orShow}`
    warnRarely(kind, 'pages', message, error)
    return new QueryRefused({ code: 'UNKNOWN_FIELD', message })
  }

  /** Whether no view can give a field. A run's private fields, except `user`, come from its arguments or its place in a queue. */
  #isInNoView(name: string): boolean {
    return this.#finder.kind.workflow !== undefined && name !== 'user'
  }
}
