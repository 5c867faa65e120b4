// The schema and the statements of the PostgreSQL store. In every statement of SQL, $1 is the store's id.
import { PURGE_SLICE, STORE_FORMAT, STORE_PAGE, STORE_PAGE_BYTES, TIMER_PREFIX } from './format.ts'

/** How long a commit waits for another's lock. @limit Internal */
const LOCK_WAIT_MS = 5_000

const TEXT = 'text collate "C" not null'

/** Takes a lock for each row of `paths`, until the transaction ends. One order for all prevents deadlocks. */
const lock = (paths: string): string =>
  `pg_advisory_xact_lock(hash) from (select hashtextextended(path, 0) hash from ${paths} order by 1) hashes`

/** A server may acknowledge commits before they are on disk. Stronger settings than that stay. */
const DURABLE = `case when current_setting('synchronous_commit') = 'off' then set_config('synchronous_commit', 'on', true) end`

/** In `greenroom.apply`, the rows to store. */
const CHANGED = `select path, rev, version, substr(bytes, at, size)
    from unnest(paths, bases, revs, versions, ats, sizes) x(path, base, rev, version, at, size)
    where rev not in (base, 0) and path <> all(refused)`

/** One transaction. Of members that start at once, one creates the schema, and the others fail and then find it. */
export const SCHEMA = `
select ${DURABLE}, pg_advisory_xact_lock(hashtextextended('greenroom', 0));
do $$ begin if to_regnamespace('greenroom') is null then create schema greenroom; end if; end $$;
create table greenroom.meta (format integer not null, id text not null, purged bigint not null);
insert into greenroom.meta values (${STORE_FORMAT}, gen_random_uuid(), 0);
create table greenroom.entities (path ${TEXT} primary key, rev bigint not null, version integer not null, state bytea not null);
create table greenroom.receipts (id ${TEXT}, path ${TEXT}, expires bigint not null, result bytea not null, primary key (id, path));
create index on greenroom.receipts (expires);
create table greenroom.timers (path ${TEXT}, name ${TEXT}, id ${TEXT}, due bigint not null, attempts integer not null,
  error text not null, body bytea not null, primary key (path, name));
create index on greenroom.timers (due, id);
create index on greenroom.timers (due) where attempts > 0;

create function greenroom.is_store(store text, known integer) returns boolean language plpgsql stable as $$
declare meta greenroom.meta;
begin
  select * into meta from greenroom.meta;
  if meta.format > known then raise 'it has format %, and this version knows %', meta.format, known using errcode = 'GR001'; end if;
  if meta.id is distinct from store then raise 'it was replaced by another store' using errcode = 'GR002'; end if;
  return true;
end $$;

-- Rows that are absent cannot be locked, so this locks paths. Each later statement has a new snapshot, and so sees
-- all that the last holder of the lock wrote. A plain statement would check against its snapshot from before the wait.
-- The arrays are the columns of the writes and of their receipts. Starting a statement costs more than writing a row, so
-- each handles all rows. None joins a table, because a plan that was made for an empty one would scan it.
create function greenroom.apply(paths text[], bases bigint[], revs bigint[], versions integer[], ats integer[], sizes integer[],
  receipt_paths text[], ids text[], expiries bigint[], receipt_ats integer[], receipt_sizes integer[], timed jsonb, bytes bytea)
returns text[] language plpgsql
set enable_seqscan = off set jit = off set plan_cache_mode = force_generic_plan set lock_timeout = ${LOCK_WAIT_MS} as $$
declare refused text[]; w record;
begin
  if current_setting('transaction_isolation') <> 'read committed' then
    raise 'its isolation level is %', current_setting('transaction_isolation') using errcode = 'GR003';
  end if;
  perform ${lock('unnest(paths) x(path)')};
  -- One snapshot for the receipts and the meta row, so a purge cannot come between them.
  refused = array(
    select path from unnest(paths, bases) x(path, base)
      where base <> coalesce((select rev from greenroom.entities where path = x.path), 0)
    union all
    select path from unnest(receipt_paths, ids, expiries) x(path, id, expires)
      where expires <= (select purged from greenroom.meta)
        or (select true from greenroom.receipts where id = x.id and path = x.path));
  -- A new row must not replace one that an import has just inserted.
  if 0 = any(bases) then
    insert into greenroom.entities ${CHANGED} and base = 0;
  end if;
  insert into greenroom.entities ${CHANGED} and base <> 0
    on conflict (path) do update set rev = excluded.rev, version = excluded.version, state = excluded.state;
  if 0 = any(revs) then
    delete from greenroom.entities where path = any(array(
      select path from unnest(paths, bases, revs) x(path, base, rev) where rev = 0 and base <> 0 and path <> all(refused)));
  end if;
  insert into greenroom.receipts select id, path, expires, substr(bytes, at, size)
    from unnest(receipt_paths, ids, expiries, receipt_ats, receipt_sizes) x(path, id, expires, at, size) where path <> all(refused);
  if timed = '[]' then return refused; end if;
  for w in select * from jsonb_to_recordset(timed) x(path text, clears boolean, deletes text[], timers jsonb) where path <> all(refused)
  loop
    if w.clears then delete from greenroom.timers where path = w.path and starts_with(name, '${TIMER_PREFIX}'); end if;
    if w.deletes <> '{}' then delete from greenroom.timers where path = w.path and name = any(w.deletes); end if;
    if w.timers <> '[]' then
      insert into greenroom.timers select path, name, id, due, attempts, error, substr(bytes, at, size)
        from jsonb_to_recordset(w.timers) x(path text, name text, id text, due bigint, attempts integer, error text, at integer, size integer)
        on conflict (path, name) do update set id = excluded.id, due = excluded.due, attempts = excluded.attempts,
          error = excluded.error, body = excluded.body;
    end if;
  end loop;
  return refused;
end $$`

/** Raises an error unless the store is still the one that was opened. As a subquery, it runs once, before all else. */
const IS_STORE = `(select greenroom.is_store($1, ${STORE_FORMAT}))`
const TIMER = 'path, name, id, due, attempts, error'
const OF_KINDS = `split_part(path, '/', 1) = any($2)`

/** The first rows of a query up to the one that passes the size of a page. */
const page = (query: string, columns: string, bytes: string, order: string): string => `
  select ${columns} from (
    select *, sum(octet_length(${bytes})) over (order by ${order}) - octet_length(${bytes}) before
    from (${query} order by ${order} limit ${STORE_PAGE}) first) sized
  where ${IS_STORE} and before <= ${STORE_PAGE_BYTES}`

export const SQL = {
  load: `
    select coalesce(e.rev, 0) rev, coalesce(e.version, 0) "version", case when e.rev <> w.known then e.state end state,
      (select result from greenroom.receipts where id = w.id and path = w.path) receipt,
      (select purged from greenroom.meta) purged, t.*
    from unnest($2::text[], $3::text[], $4::text[], $5::bigint[]) with ordinality w(path, id, timer, known, n)
    left join lateral (select * from greenroom.entities where path = w.path limit 1) e on true
    left join lateral (select * from greenroom.timers where path = w.path and name = w.timer limit 1) t on true
    where ${IS_STORE} order by n`,
  commit: `select array_to_json(greenroom.apply($2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14)) refused,
    ${DURABLE} where ${IS_STORE}`,
  due: `select ${TIMER} from greenroom.timers where ${IS_STORE} and ${OF_KINDS} and due <= $3 and (due, id) > ($4, $5)
    order by due, id limit ${STORE_PAGE}`,
  failing: `select ${TIMER} from greenroom.timers where ${IS_STORE} and ${OF_KINDS} and attempts > 0 order by due limit ${STORE_PAGE}`,
  postpone: `update greenroom.timers set due = $5, attempts = $6, error = $7 where ${IS_STORE} and path = $2 and name = $3 and id = $4`,
  list: `${page('select * from greenroom.entities where path >= $2 and path > $3', 'path, rev, version, state', 'state', 'path')}
    and starts_with(path, $2) order by path`,
  // A member whose clock is ahead would otherwise purge receipts that are still needed.
  purge: `
    with gone as (
      delete from greenroom.receipts where ctid = any(array(
        select ctid from greenroom.receipts where expires <= least($2, (extract(epoch from now()) * 1000)::bigint)
        order by expires limit ${PURGE_SLICE} for update skip locked)) and ${IS_STORE} returning expires),
    raised as (update greenroom.meta set purged = (select max(expires) from gone) where purged < (select max(expires) from gone))
    select count(*) from gone`,
  kinds: `
    select split_part(path, '/', 1) kind, sum(entity) entities, sum(1 - entity) timers, count(*) filter (where attempts > 0) failing
    from (select path, 1 entity, 0 attempts from greenroom.entities union all select path, 0, attempts from greenroom.timers) counted
    where ${IS_STORE} group by 1 order by 1`,
  timersOf: `select * from greenroom.timers where ${IS_STORE} and path = $2 order by due, id limit ${STORE_PAGE}`,
  verify: `select ${IS_STORE}, ${DURABLE}`,
} as const

/** How `dump` and `restore` read and write one table. */
function table(name: string, key: readonly string[], columns: Readonly<Record<string, string>>, bytes: string): Table {
  const names = Object.keys(columns).join()
  const types = Object.entries(columns).map(([column, type]) => `${column} ${type}`)
  const after = `select * from greenroom.${name} where (${key.join()}) > (${key.map((_, i) => `$${i + 2}`).join()})`
  return {
    key,
    read: `${page(after, `${names}, ${bytes}`, bytes, key.join())} order by ${key.join()}`,
    insert: `insert into greenroom.${name} select ${names}, substr($3::bytea, at, size)
      from jsonb_to_recordset($2) x(${types.join()}, at integer, size integer) where ${IS_STORE}
      on conflict do nothing returning ${key.join()}`,
  }
}

interface Table {
  readonly key: readonly string[]
  readonly read: string
  /** Returns the keys of the rows that were new. */
  readonly insert: string
}

const TIMER_COLUMNS = { path: 'text', name: 'text', id: 'text', due: 'bigint', attempts: 'integer', error: 'text' }

export const TABLES: Readonly<Record<'entity' | 'timer' | 'receipt', Table>> = {
  entity: table('entities', ['path'], { path: 'text', rev: 'bigint', version: 'integer' }, 'state'),
  timer: table('timers', ['path', 'name'], TIMER_COLUMNS, 'body'),
  receipt: table('receipts', ['id', 'path'], { id: 'text', path: 'text', expires: 'bigint' }, 'result'),
}
