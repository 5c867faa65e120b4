import { STORE_PAGE, STORE_PAGE_BYTES } from '../format.ts'
import { isSharedIndex, splitByValues } from '../index-use.ts'
import { conditionsSql, type Dialect, orderSql, pathsSql, type Selection, withCursorAsBound } from '../query-sql.ts'
import type { FieldCondition, StoreFilter, StoreQuery } from '../store-queries.ts'
import { prefixRange, textAfter } from '../text-order.ts'
import { fieldSql, INDEXED_PATH, indexForm, isCutSql, KIND_PREFIX, startLength, startSql, VERSION } from './indexes.ts'

export interface SelectOptions {
  readonly table: string
  readonly storeId: string
  /** A condition that checks the store's id, which is $1. */
  readonly guard: string
  /** Whether the index is ready. Otherwise the statement reads the kind's rows by their keys. */
  hasIndex(kind: string, index: readonly string[]): boolean
}

/** One range of an index or of the table, with the order in which that can be read. */
interface Scan {
  readonly rows: string
  readonly order: string
}

/** Writes one statement that selects rows by their fields, and collects its values. */
export class Select {
  readonly values: unknown[]
  readonly #options: SelectOptions
  readonly #plain: Dialect = {
    path: 'path',
    field: fieldSql,
    bind: (value) => this.#bind(value),
    isAnyOf: (expression, list) => `${expression} = any(${this.#bind(list)}::text[])`,
  }

  constructor(options: SelectOptions) {
    this.#options = options
    this.values = [options.storeId]
  }

  /** The first row has only the stale paths, in `values`. */
  page(query: StoreQuery): string {
    const order = orderSql(query.order, this.#plain)
    const limit = Number(query.limit)
    const scans = this.#scans(query, splitByValues(query))
    const firsts = scans.map(
      (scan) => `(select * from ${scan.rows} order by ${scan.order} fetch first ${limit} rows with ties)`,
    )
    return `
      select 0 n, null path, null rev, null "version", null state, ${this.#stalePaths(query)} "values" where ${this.#options.guard}
      union all
      select n, path, rev, version, state, fields::json from (
        select *, row_number() over sorted n, sum(octet_length(state)) over sorted - octet_length(state) as before
        from (select * from (${firsts.join(' union all ')}) scans order by ${order} limit ${limit}) first
        window sorted as (order by ${order} rows unbounded preceding)) sized
      where before <= ${STORE_PAGE_BYTES} order by n`
  }

  count(filter: StoreFilter): string {
    const counts = this.#scans(filter, [filter]).map(({ rows }) => `(select count(*) from ${rows})`)
    const stale = filter.version === 0 ? "'[]'::json" : this.#stalePaths(filter)
    return `select ${counts.join(' + ')} "count", ${stale} stale where ${this.#options.guard}`
  }

  /** Undefined without the shared index of versions. */
  staleKinds(versions: ReadonlyMap<string, number>): string | undefined {
    if (!this.#options.hasIndex('', [])) return undefined
    const rows = `${this.#options.table} where ${indexForm('', []).predicate} and ${KIND_PREFIX} = kind || '/'`
    const sides = ['<', '>'].map(
      (side) => `(select true from ${rows} and ${VERSION} ${side} wanted order by ${VERSION} limit 1)`,
    )
    const kinds = this.#bind([...versions.keys()])
    const wanted = this.#bind([...versions.values()])
    return `select kind from unnest(${kinds}::text[], ${wanted}::integer[]) w(kind, wanted)
      where ${this.#options.guard} and (${sides.join(' or ')})`
  }

  /** @param parts together they select the same rows */
  #scans(selection: Selection, parts: readonly Selection[]): Scan[] {
    const { kind, index } = selection
    if (index === undefined || !this.#options.hasIndex(kind, index)) return [this.#scanByKeys(selection)]
    const whole = { ...this.#plain, path: INDEXED_PATH }
    const starts = {
      ...whole,
      field: (name: string) => (index.includes(name) ? startSql(name, index) : fieldSql(name)),
    }
    const inIndex = this.#inIndex(kind, index)
    // Where nothing was cut, the starts are the whole texts.
    const uncut = parts.map((part) => this.#scan(part, starts, [inIndex, `${isCutSql(index)} = 0`]))
    const mayMatch = conditionsSql(byStarts(selection, index), starts)
    const cut = this.#scan(selection, whole, [inIndex, `${isCutSql(index)} = 1`, mayMatch])
    const [first] = selection.order ?? []
    if (first === undefined) return [...uncut, cut]
    // The index has only the order of the starts. The page takes all rows that tie with its last, and sorts them.
    return [...uncut, { rows: cut.rows, order: `${starts.field(first.field)} ${first.isDescending ? 'desc' : 'asc'}` }]
  }

  /** The inner limit also keeps the planner from reading all rows for each page, as it would if it expected few matches. */
  #scanByKeys(selection: Selection): Scan {
    const { order, maxScanned = Number.MAX_SAFE_INTEGER } = selection
    if (order?.length !== 0) return this.#scan(selection, this.#plain, [])
    const next = `(select * from ${this.#options.table} where ${pathsSql(selection, this.#plain)}
      order by path limit (select ${this.#bind(maxScanned)}::bigint)) scanned`
    return this.#scan(selection, this.#plain, [], next)
  }

  #scan(selection: Selection, dialect: Dialect, others: readonly string[], source: string = this.#options.table): Scan {
    const { version, acceptsAnyVersion, order = [] } = selection
    const isCurrent = acceptsAnyVersion === true ? '> 0' : `= ${Number(version)}`
    const conditions = [conditionsSql(selection, dialect), ...others]
    // The planner has no statistics for this form, and so takes it to keep many rows.
    if (version !== 0) conditions.push(`case when fields_version ${isCurrent} then true end`)
    return { rows: `${source} where ${conditions.join(' and ')}`, order: orderSql(order, dialect) }
  }

  /** The order makes the planner read the index of versions, in which it finds nothing at once. */
  #stalePaths({ kind, version, acceptsAnyVersion }: StoreFilter): string {
    const ofKind = this.#options.hasIndex(kind, []) ? this.#inIndex(kind, []) : this.#inPathsOf(kind)
    const tests = acceptsAnyVersion === true ? ['< 1'] : [`< ${Number(version)}`, `> ${Number(version)}`]
    const sides = tests.map(
      (test) => `(select path from ${this.#options.table}
        where ${ofKind} and ${VERSION} ${test} order by ${VERSION} limit ${STORE_PAGE})`,
    )
    return `to_json(array(select path from (${sides.join(' union all ')}) stale limit ${STORE_PAGE}))`
  }

  /** The kind is a parameter, so that all workflows share their prepared statements. */
  #inIndex(kind: string, index: readonly string[]): string {
    const { predicate } = indexForm(kind, index)
    return isSharedIndex(index) ? `${predicate} and ${KIND_PREFIX} = ${this.#bind(`${kind}/`)}` : predicate
  }

  #inPathsOf(kind: string): string {
    const { from, to } = prefixRange(`${kind}/`)
    return `path >= ${this.#bind(from)} and path < ${this.#bind(to)}`
  }

  #bind(value: unknown): string {
    return `$${this.values.push(value)}`
  }
}

/** A filter on the starts of the indexed texts, which keeps every row that the selection keeps. */
function byStarts(selection: Selection, index: readonly string[]): StoreFilter {
  const { kind, version, from, to, where } = withCursorAsBound(selection)
  const startOf = (text: string): string => Iterator.from(text).take(startLength(index)).toArray().join('')
  const widen = ({ field, ...test }: FieldCondition): FieldCondition =>
    'in' in test
      ? { field, in: test.in.map(startOf) }
      : { field, from: startOf(test.from), to: textAfter(startOf(test.to)) }
  return { kind, version, from, to, where: where.filter(({ field }) => index.includes(field)).map(widen) }
}
