// The statements of the PostgreSQL store. In each, $1 is the store's id. They work with and without the later migrations.
// PostgreSQL 13 needs `as` before a column's name that is a keyword.
// A plan is kept, and may have been made for empty tables. So rows are looked up by their keys alone, and never joined.
// Results name their columns, because a prepared statement fails if a migration adds one to its result.
import { ERASE_SLICE, PURGE_SLICE, PURGE_STEP_MS, STORE_FORMAT, STORE_PAGE, STORE_PAGE_BYTES } from '../format.ts'
import { REQUEST_NAME } from '../inbox.ts'
import { DUE_BOUNDS } from '../timer-status.ts'

/**
 * Makes the commit wait for the disk and the standby, whatever the server's default. Stronger settings stay. It also
 * turns warnings on, because only a warning tells of a cancelled wait, and a pooler keeps no session's settings.
 */
export const DURABLE = `concat(
  case when current_setting('synchronous_commit') in ('off', 'local') then set_config('synchronous_commit', 'on', true) end,
  case when current_setting('client_min_messages') = 'error' then set_config('client_min_messages', 'warning', true) end)`

// No character of a workflow's name or of a number comes after a tilde.
export const HAS_REQUEST_NAME: string = `name > '${REQUEST_NAME}' and name < '${REQUEST_NAME}~'`
const TIMER = 'path, name, id, due, attempts, error'
// Behind a pooler the planner has no settings of ours. If it expects few rows, it sorts a whole backlog for each page. It
// takes this form of the filter to keep all rows, and an unknown limit to need only the first, and so reads the index.
const OF_KINDS = `array_position($2::text[], split_part(path, '/', 1)) is not null`
const FIRST_PAGE = `limit (select ${STORE_PAGE})`
const SERVER_TIME = '(extract(epoch from now()) * 1000)::bigint'

export type Statements = Readonly<
  Record<
    | 'load'
    | 'commit'
    | 'commitFired'
    | 'commitCall'
    | 'commitTimer'
    | 'commitRow'
    | 'changeStamp'
    | 'time'
    | 'due'
    | 'failing'
    | 'postpone'
    | 'swapTimers'
    | 'list'
    | 'purge'
    | 'eraseTimers'
    | 'eraseResults'
    | 'kinds'
    | 'timersOf'
    | 'verify',
    string
  >
>

/**
 * @param schema the quoted name of the store's schema
 * @param isReader whether to read only what is there, which a replica and a role that cannot write allow
 */
export function statementsFor(schema: string, isReader: boolean): Statements {
  const isStore = isStoreIn(schema)
  const confirmedIf = (condition: string): string => (isReader ? 'true' : awaitStandby(schema, condition))
  const commit = (bases: string): string => `
    select array_to_json(${schema}.apply($2, ${bases}, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14)) refused, ${DURABLE}
    where ${isStore} and ${awaitStandby(schema, 'true')}`
  const rows = `select * from ${schema}.entities where path >= $2 and path > $3 and path < $4`
  return {
    load: `${loadedRows(schema)}
      select rev, version, state, receipt, (select purged from ${schema}.meta) purged, ${TIMER}, body from loaded
      where ${isStore} and ${confirmedIf('exists (select from loaded where is_news)')} order by n`,
    commit: commit('$3'),
    commitFired: commit(fencedBases(schema)),
    commitCall: commitOne(
      schema,
      `array[$2], array[$9], array[$10::bigint], array[$11::integer], array[$12::integer]`,
      `(not $13 or ${hasNoRequest(schema, '$2')})`,
    ),
    commitTimer: commitOne(
      schema,
      `'{}', '{}', '{}', '{}', '{}'`,
      `$10 = (select id from ${schema}.timers where path = $2 and name = $9)`,
    ),
    commitRow: commitOne(schema, `'{}', '{}', '{}', '{}', '{}'`, 'true'),
    // Each write on the server changes the snapshot. A promoted standby may repeat one, but has another start time.
    changeStamp: `select concat(pg_current_snapshot(), ' ', extract(epoch from pg_postmaster_start_time())) stamp
      where ${isStore}`,
    time: `select ${SERVER_TIME} "time" where ${isStore}`,
    due: `select ${TIMER} from ${schema}.timers where ${isStore} and ${OF_KINDS} and due <= $3 and (due, id) > ($4, $5)
      order by due, id ${FIRST_PAGE}`,
    failing: `select ${TIMER} from ${schema}.timers where ${isStore} and ${OF_KINDS} and attempts > 0
      order by due ${FIRST_PAGE}`,
    postpone: `update ${schema}.timers set due = $5, attempts = $6, error = $7
      where ${isStore} and path = $2 and name = $3 and id = $4`,
    swapTimers: swapTimers(schema),
    list: `${page(rows, 'path, rev, version, state', 'state', 'path', `${isStore} and ${confirmedIf('true')}`)}
      order by path`,
    purge: purge(schema),
    eraseTimers: `delete from ${schema}.timers where ctid = any(array(
        select ctid from ${schema}.timers where path >= $2 and path < $3 order by path, name ${FIRST_PAGE} for update))
      and ${isStore} and ${DURABLE} is not null returning ${TIMER}`,
    eraseResults: eraseResults(schema),
    kinds: `
      select split_part(path, '/', 1) kind, sum(entity) entities, sum(1 - entity) timers, count(*) filter (where attempts > 0) failing
      from (
        select path, 1 entity, 0 attempts from ${schema}.entities
        union all select path, 0, attempts from ${schema}.timers where due <> ${DUE_BOUNDS.pages}
      ) counted
      where ${isStore} group by 1 order by 1`,
    timersOf: `select ${TIMER}, body from ${schema}.timers where ${isStore} and path = $2 order by due, id limit ${STORE_PAGE}`,
    verify: `select ${isStore}, ${DURABLE}`,
  }
}

/** Raises an error unless the store is still the one that was opened. As a subquery, it runs once, before all else. */
export function isStoreIn(schema: string): string {
  return `(select ${schema}.is_store($1, ${STORE_FORMAT}))`
}

/**
 * A true condition, which makes the statement end only when the synchronous standby has all that it has read.
 *
 * A commit can be visible before the standby has it: after a restart, or when its wait was cancelled. PostgreSQL waits
 * for the standby only in a transaction that writes to the log. Locking a row does that, and this weakest lock blocks
 * nobody. It also makes a read-only server refuse the statement.
 */
export function awaitStandby(schema: string, when: string): string {
  return `(select count(*) >= 0 from (
    select ${DURABLE} from ${schema}.meta where current_setting('synchronous_standby_names') <> '' and ${when} for key share) locked)`
}

/**
 * Tries one write that changes its row. If that is applied it is logged, and so waits for the standby by itself.
 * Any other outcome has changed nothing and proves nothing: `commit` must then give the answer or the error.
 */
function commitOne(schema: string, receipts: string, condition: string): string {
  const row = `array[$2::text], array[$3::bigint], array[$4::bigint], array[$5::integer], '{1}', array[$6::integer]`
  return `
    select cardinality(${schema}.apply(${row}, ${receipts}, $7, $8)) refusals from ${schema}.meta
    where id = $1 and format <= ${STORE_FORMAT} and ${DURABLE} is not null and ${condition}`
}

/** The answers to the first requests, up to the one that passes the size of a page. Sizes are known without reading. */
function loadedRows(schema: string): string {
  const size = ['state', 'receipt', 'body'].map((column) => `coalesce(octet_length(${column}), 0)`).join(' + ')
  return `
    with asked as (
      select n, known, coalesce(e.rev, 0) rev, coalesce(e.version, 0) "version", case when e.rev <> w.known then e.state end state,
        r.result receipt, t.*
      from unnest($2::text[], $3::text[], $4::text[], $5::bigint[]) with ordinality w(path, id, timer, known, n)
      left join lateral (select * from ${schema}.entities where path = w.path limit 1) e on true
      left join lateral (select * from ${schema}.receipts where id = w.id and path = w.path limit 1) r on true
      left join lateral (select * from ${schema}.timers where path = w.path and name = w.timer limit 1) t on true),
    loaded as (
      select *, (rev <> known or receipt is not null or body is not null) as is_news
      from (select *, sum(${size}) over (order by n) - (${size}) as before from asked) sized where before <= ${STORE_PAGE_BYTES})`
}

function hasNoRequest(schema: string, path: string): string {
  return `(select true from ${schema}.timers where path = ${path} and ${HAS_REQUEST_NAME} order by name limit 1) is null`
}

/**
 * The bases of the writes. One gets a base that no row has if its fired timer ($15, $16) is not in the store, or if it yields
 * to requests ($17) and its run has one.
 */
function fencedBases(schema: string): string {
  return `array(
    select case when (w.name is null or w.id = (select id from ${schema}.timers where path = w.path and name = w.name))
        and (not yields or ${hasNoRequest(schema, 'w.path')})
      then base else -1 end
    from unnest($2::text[], $3::bigint[], $15::text[], $16::text[], $17::boolean[]) with ordinality w(path, base, name, id, yields, n) order by n)`
}

/**
 * A locked timer is skipped, so this statement cannot deadlock with a commit. The timer may still be unchanged afterwards.
 * With a synchronous standby it always waits, because no timer may run that a failover could lose.
 */
function swapTimers(schema: string): string {
  const sync = `case when $3 or current_setting('synchronous_standby_names') <> '' then ${DURABLE}
    else set_config('synchronous_commit', 'off', true) end`
  // The insert always conflicts with the locked row. Unlike an update with a join, it never scans the table.
  return `
    insert into ${schema}.timers
    select w.path, w.name, w.id, new_due, new_attempts, new_error, ''
    from json_to_recordset($2) w(path text, name text, id text, due bigint, attempts integer, error text,
        new_due bigint, new_attempts integer, new_error text, body text),
      lateral (select id, due, attempts, error, body from ${schema}.timers where path = w.path and name = w.name limit 1 for update skip locked) t
    where (t.id, t.due, t.attempts, t.error) = (w.id, w.due, w.attempts, w.error) and (w.body is null or t.body = decode(w.body, 'base64'))
      and ${isStoreIn(schema)} and (select ${sync}) is not null
    on conflict (path, name) do update set due = excluded.due, attempts = excluded.attempts, error = excluded.error
    returning id`
}

/** The server's clock restrains a replica whose clock is ahead. If the server's own was ahead, purges go on in steps. */
function purge(schema: string): string {
  const latest = `(select case when purged > ${SERVER_TIME} + ${PURGE_STEP_MS} then purged + ${PURGE_STEP_MS} else ${SERVER_TIME} end
    from ${schema}.meta)`
  return `
    with gone as (
      delete from ${schema}.receipts where ctid = any(array(
        select ctid from ${schema}.receipts where expires <= least($2, ${latest})
        order by expires limit ${PURGE_SLICE} for update skip locked)) and ${isStoreIn(schema)} returning expires),
    raised as (update ${schema}.meta set purged = (select max(expires) from gone) where purged < (select max(expires) from gone))
    select count(*) from gone`
}

/** Receipts have no index of their paths, which every call would pay for. It returns the last of the slice, if any. */
function eraseResults(schema: string): string {
  return `
    with slice as (
      select ctid place, id, path from ${schema}.receipts where (id, path) > ($5, $6) order by id, path limit (select ${ERASE_SLICE})),
    erased as (
      update ${schema}.receipts set result = $4
      where ctid = any(array(select place from slice where path >= $2 and path < $3)) and result not in ('', $4)
        and ${isStoreIn(schema)} and ${DURABLE} is not null returning 1)
    select id, path, (select count(*) from erased) from slice order by id desc, path desc limit 1`
}

/** The first rows of a query up to the one that passes the size of a page. */
export function page(query: string, columns: string, bytes: string, order: string, guard: string): string {
  return `
    select ${columns} from (
      select *, sum(octet_length(${bytes})) over (order by ${order}) - octet_length(${bytes}) as before
      from (${query} order by ${order} limit ${STORE_PAGE}) first) sized
    where ${guard} and before <= ${STORE_PAGE_BYTES}`
}

/** How `dump` and `restore` read and write one table. */
interface Table {
  readonly key: readonly string[]
  readonly read: string
  /** Returns the keys of the rows that were new. */
  readonly insert: string
}

const TIMER_COLUMNS = { path: 'text', name: 'text', id: 'text', due: 'bigint', attempts: 'integer', error: 'text' }

export function tablesIn(schema: string): Readonly<Record<'entity' | 'timer' | 'receipt', Table>> {
  const isStore = isStoreIn(schema)
  function table(name: string, key: string[], columns: Readonly<Record<string, string>>, bytes: string): Table {
    const names = Object.keys(columns).join()
    const types = Object.entries(columns).map(([column, type]) => `${column} ${type}`)
    const after = `select * from ${schema}.${name} where (${key.join()}) > (${key.map((_, i) => `$${i + 2}`).join()})`
    return {
      key,
      read: `${page(after, `${names}, ${bytes}`, bytes, key.join(), isStore)} order by ${key.join()}`,
      insert: `insert into ${schema}.${name} select ${names}, substr($3::bytea, at, size)
        from jsonb_to_recordset($2) x(${types.join()}, at integer, size integer) where ${isStore}
        on conflict do nothing returning ${key.join()}`,
    }
  }
  return {
    entity: table('entities', ['path'], { path: 'text', rev: 'bigint', version: 'integer' }, 'state'),
    timer: table('timers', ['path', 'name'], TIMER_COLUMNS, 'body'),
    receipt: table('receipts', ['id', 'path'], { id: 'text', path: 'text', expires: 'bigint' }, 'result'),
  }
}
