// The fields in the thread of the SQLite store. Like database.ts, it imports only types from the library.
//
// Inserts into `entities` name no columns, and would fail on a new one. So the fields have a table of their own. Triggers keep it in step
// with every writer. The rows that a kind had before are added by a sweep, which also fills new indexes.
import type { StoredFields } from '../store-queries.ts'
import type { StoredRow } from '../store.ts'
import type { SqliteStatements } from './statements.ts'

export interface SqliteStatement {
  readonly sql: string
  readonly values: readonly string[]
}

/** A query or count of one kind. */
export interface SqliteSelect {
  readonly kind: string
  readonly version: number
  readonly acceptsAnyVersion?: boolean | undefined
  readonly byKeys: SqliteStatement
  readonly withIndex?: SqliteStatement & { readonly tag: string }
}

export interface SqliteLayout {
  readonly kind: string
  /** Matches the names of the kind's indexes, apart from those that kinds share. */
  readonly indexPattern: string
  readonly indexes: readonly { readonly name: string; readonly tag: string; readonly sql: string }[]
  readonly view: { readonly name: string; readonly sql: string }
}

/** A row of `entity_field_kinds`. */
interface KindRow {
  /** The tags of the declared indexes, and of those that have all rows. The second is null until the first sweep ends. */
  readonly tags: string
  readonly filled: string | null
  /** The last path that the sweep has done, or null if it has nothing to do. */
  readonly swept: string | null
}

const KIND = "substr(new.path, 1, instr(new.path, '/') - 1)"
// A writer that has fields stores them first, with the row's new revision.
const MARK_STALE = `when exists (select 1 from entity_field_kinds where kind = ${KIND})
  and not exists (select 1 from entity_field_values where path = new.path and rev = new.rev)
begin
  delete from entity_field_values where path = new.path;
  insert into entity_field_values select new.path, kind, new.rev, 0, tags, '{}' from entity_field_kinds where kind = ${KIND};
end`
/** The triggers are created with the first kind that has fields, so that other stores pay nothing. */
const TRIGGERS = `
create trigger if not exists entity_field_values_insert after insert on entities ${MARK_STALE};
create trigger if not exists entity_field_values_update after update on entities ${MARK_STALE};
create trigger if not exists entity_field_values_delete after delete on entities begin
  delete from entity_field_values where path = old.path;
end;`

const SET_REVISION = 'update entity_field_values set rev = ? where path = ? and version = ? and data = ?'
const SET_DATA = 'update entity_field_values set rev = ?, data = ? where path = ? and version = ?'

/** Each method runs inside its caller's transaction. */
export class SqliteFieldTables {
  readonly #sql: SqliteStatements

  constructor(statements: SqliteStatements) {
    this.#sql = statements
  }

  /** Stores the fields for a row's revision. */
  put(path: string, rev: number, { version, values }: StoredFields): void {
    const data = JSON.stringify(values)
    // A statement rewrites the indexes of all columns that it sets, so the narrowest one that fits is used.
    if (this.#sql.run(SET_REVISION, rev, path, version, data) > 0) return
    if (this.#sql.run(SET_DATA, rev, data, path, version) > 0) return
    const kind = path.slice(0, path.indexOf('/'))
    const { tags } = this.#register(kind)
    this.#sql.run('replace into entity_field_values values (?, ?, ?, ?, ?, ?)', path, kind, rev, version, tags, data)
  }

  /** Stores the fields of a row, unless that has changed. */
  putIfCurrent({ path, rev, fields }: Pick<StoredRow, 'path' | 'rev'> & { readonly fields: StoredFields }): void {
    if (this.#sql.get('select 1 from entities where path = ? and rev = ?', path, rev) !== undefined)
      this.put(path, rev, fields)
  }

  /** The statement with the index, if that has all rows. */
  statementOf({ kind, byKeys, withIndex }: SqliteSelect): SqliteStatement {
    return withIndex !== undefined && this.#kind(kind)?.filled?.includes(withIndex.tag) === true ? withIndex : byKeys
  }

  stalePaths({ kind, version, acceptsAnyVersion }: Omit<SqliteSelect, 'byKeys'>, limit: number): string[] {
    if (version === 0) return []
    const ofVersions = `select path from entity_field_values where kind = ? and version < ?
      union all select path from entity_field_values where kind = ? and version > ? limit ?`
    const [lowest, highest] = acceptsAnyVersion === true ? [1, 2 ** 31] : [version, version]
    const stale = this.#sql.all<{ path: string }>(ofVersions, kind, lowest, kind, highest, limit)
    const { filled = null, swept = null } = this.#kind(kind) ?? {}
    if (filled === null) {
      const unswept = `select path from entities e where path >= ? and path < ?
        and not exists (select 1 from entity_field_values where path = e.path) limit ?`
      stale.push(...this.#sql.all<{ path: string }>(unswept, swept ?? `${kind}/`, `${kind}0`, limit - stale.length))
    }
    return stale.map(({ path }) => path)
  }

  applyLayout({ kind, indexPattern, indexes, view }: SqliteLayout): void {
    this.#setTags(
      kind,
      indexes.map(({ tag }) => tag),
    )
    const existing = this.#sql.all<{ name: string }>(
      "select name from sqlite_schema where type = 'index' and name glob ?",
      indexPattern,
    )
    for (const { name } of existing)
      if (!indexes.some((index) => index.name === name)) this.#sql.exec(`drop index "${name}"`)
    for (const { sql } of indexes) this.#sql.exec(sql)
    if (this.#sql.get('select 1 from sqlite_schema where sql = ?', view.sql) === undefined)
      this.#sql.exec(`drop view if exists "${view.name}"; ${view.sql}`)
  }

  /** Gives the next entities a row with the kind's tags. Returns whether there may be more. */
  sweep(kind: string, limit: number): boolean {
    const { tags, swept } = this.#register(kind)
    if (swept === null) return false
    const slice = 'select path, rev from entities where path >= ? and path < ? order by path limit ?'
    const bounds = [swept, `${kind}0`, limit]
    this.#sql.run(
      `insert into entity_field_values select path, ?, rev, 0, ?, '{}' from (${slice}) where true
      on conflict do update set tags = excluded.tags where tags <> excluded.tags`,
      kind,
      tags,
      ...bounds,
    )
    const { count, last } = this.#sql.get<{ count: number; last: string }>(
      `select count(*) count, max(path) last from (${slice})`,
      ...bounds,
    )!
    if (count === limit) this.#sql.run('update entity_field_kinds set swept = ? where kind = ?', last, kind)
    else this.#sql.run('update entity_field_kinds set swept = null, filled = tags where kind = ?', kind)
    return count === limit
  }

  /** A new index starts the sweep again. */
  #setTags(kind: string, wanted: readonly string[]): void {
    const before = this.#register(kind)
    const tags = wanted.toSorted().join()
    if (tags === before.tags) return
    const filled =
      before.filled
        ?.split(',')
        .filter((tag) => wanted.includes(tag))
        .join() ?? null
    const swept = filled === tags ? null : `${kind}/`
    this.#sql.run(
      'update entity_field_kinds set tags = ?, filled = ?, swept = ? where kind = ?',
      tags,
      filled,
      swept,
      kind,
    )
  }

  #register(kind: string): KindRow {
    const known = this.#kind(kind)
    if (known !== undefined) return known
    this.#sql.exec(TRIGGERS)
    this.#sql.run("insert into entity_field_kinds values (?, '', null, ?)", kind, `${kind}/`)
    return this.#kind(kind)!
  }

  #kind(kind: string): KindRow | undefined {
    return this.#sql.get<KindRow>('select tags, filled, swept from entity_field_kinds where kind = ?', kind)
  }
}
