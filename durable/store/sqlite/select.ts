// The statements that select rows by their fields in SQLite.
import { isSharedIndex, splitByValues } from '../index-use.ts'
import { conditionsSql, type Dialect, orderSql, pathsSql, quoteName, type Selection } from '../query-sql.ts'
import type { StoreFilter, StoreQuery } from '../store-queries.ts'
import type { SqliteSelect, SqliteStatement } from './field-tables.ts'
import { fieldSql, indexForm } from './layout.ts'

export function pageSelect(query: StoreQuery): SqliteSelect {
  return selectOf(query, (variant, dialect) => {
    const first = `order by ${orderSql(query.order, dialect)} limit ${Number(query.limit)}`
    const parts = splitByValues(variant).map((part) => `select path, data from ${rowsSql(part, dialect)} ${first}`)
    const merged = `select * from (${parts.map((part) => `select * from (${part})`).join(' union all ')}) f ${first}`
    // The states are joined last, so that a sort does not read them.
    return `select f.path, e.rev, e.version, e.state, data from (${parts.length === 1 ? parts[0] : merged}) f
      cross join entities e on e.path = f.path ${first}`
  })
}

export function countSelect(filter: StoreFilter): SqliteSelect {
  return selectOf(filter, (variant, dialect) => `select count(*) count from ${rowsSql(variant, dialect)}`)
}

/** Writes a statement with and without its index. Only the store's thread knows whether that is ready. */
function selectOf<Filter extends StoreFilter>(
  filter: Filter,
  write: (variant: Filter, dialect: Dialect) => string,
): SqliteSelect {
  const { kind, version, index, acceptsAnyVersion } = filter
  const statementOf = (variant: Filter): SqliteStatement => {
    const values: string[] = []
    return { sql: write(variant, dialectOf(values)), values }
  }
  const select = { kind, version, acceptsAnyVersion, byKeys: statementOf({ ...filter, index: undefined }) }
  if (index === undefined || version === 0) return select
  return { ...select, withIndex: { ...statementOf(filter), tag: indexForm(kind, index).tag } }
}

/** A table named `f`, with the conditions on its rows. */
function rowsSql(selection: Selection, dialect: Dialect): string {
  const { kind, version, index, acceptsAnyVersion } = selection
  const table = tableSql(selection, dialect)
  const conditions = [conditionsSql(selection, dialect)]
  // The plus keeps SQLite from choosing the index of versions.
  if (version !== 0) conditions.push(`+f.version ${acceptsAnyVersion === true ? '> 0' : `= ${Number(version)}`}`)
  if (index !== undefined) conditions.push(indexForm(kind, index).predicate)
  if (index !== undefined && isSharedIndex(index)) conditions.push(`kind = ${dialect.bind(kind)}`)
  return `${table} where ${conditions.join(' and ')}`
}

function tableSql(selection: Selection, dialect: Dialect): string {
  const { kind, version, index, maxScanned } = selection
  if (version === 0) return 'entities f'
  if (index !== undefined) return `entity_field_values f indexed by ${quoteName(indexForm(kind, index).name)}`
  if (maxScanned === undefined) return 'entity_field_values f'
  return `(select path, version, data from entity_field_values f where ${pathsSql(selection, dialect)}
    order by path limit ${dialect.bind(String(maxScanned))}) f`
}

function dialectOf(values: string[]): Dialect {
  const bind = (value: string): string => {
    values.push(value)
    return '?'
  }
  return {
    path: 'f.path',
    field: fieldSql,
    bind,
    isAnyOf: (expression, list) => `${expression} in (select value from json_each(${bind(JSON.stringify(list))}))`,
  }
}
