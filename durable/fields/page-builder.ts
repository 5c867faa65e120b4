import { STORE_PAGE_BYTES } from '../store/format.ts'
import { compareRows, firstPage, type FoundRow } from '../store/match-rows.ts'
import type { StoreQuery } from '../store/store-queries.ts'

export interface Page {
  readonly rows: readonly FoundRow[]
  /** If false, there is at least one row, and more may follow it. */
  readonly isLast: boolean
}

/** Keeps the first page of rows that arrive in any order, in bounded memory. */
export class PageBuilder {
  readonly #order: StoreQuery['order']
  readonly #limit: number
  #rows: FoundRow[] = []
  #bytes = 0
  /** The page's last row, once any row was dropped. Rows that sort after it must be dropped too, or the page would have a gap. */
  #end: FoundRow | undefined

  constructor({ order, limit }: Pick<StoreQuery, 'order' | 'limit'>, start: Page = { rows: [], isLast: true }) {
    this.#order = order
    this.#limit = limit
    for (const row of start.rows) this.add(row)
    if (!start.isLast) this.#end = start.rows.at(-1)
  }

  get isFull(): boolean {
    return this.#end !== undefined || this.#rows.length >= this.#limit || this.#bytes > STORE_PAGE_BYTES
  }

  add(row: FoundRow): void {
    if (this.#end !== undefined && compareRows(this.#order, row, this.#end) > 0) return
    this.#rows.push(row)
    this.#bytes += row.state.length
    if (this.#rows.length > 2 * this.#limit || this.#bytes > 3 * STORE_PAGE_BYTES) this.#trim()
  }

  finish(): Page {
    this.#trim()
    return { rows: this.#rows, isLast: this.#end === undefined }
  }

  #trim(): void {
    const sorted = this.#rows.toSorted((a, b) => compareRows(this.#order, a, b))
    this.#rows = firstPage(sorted, this.#limit)
    this.#bytes = this.#rows.reduce((sum, { state }) => sum + state.length, 0)
    if (this.#rows.length < sorted.length) this.#end = this.#rows.at(-1)
  }
}
