import type { Migration } from '../migrations.ts'
import { applicationFunctions, renumberingFunctions } from './application-functions.ts'

/** Only ever append to this list, and never change the SQL that its functions return. @param schema the quoted name of the store's schema */
export function postgresMigrations(schema: string): readonly Migration[] {
  return [
    { number: 1, isBreaking: true, summary: 'creates the tables and functions', sql: creation(schema) },
    {
      number: 2,
      isBreaking: false,
      summary: 'records migrations and meshes, and lets receipts be purged in a published database',
      sql: `
-- Logical replication refuses to update a row that it cannot identify.
alter table ${schema}.meta replica identity full;
alter table ${schema}.meta
  add column migration integer not null default 1,
  add column created_at_migration integer not null default 1,
  add column meshes jsonb not null default '{}';`,
    },
    {
      number: 3,
      isBreaking: false,
      summary: 'makes the commit of one key faster',
      sql: fasterApply(schema, NO_FIELDS),
    },
    {
      number: 4,
      isBreaking: false,
      summary: 'stores the fields of entities',
      sql: `
alter table ${schema}.entities add column fields_version integer, add column fields jsonb;
${fasterApply(schema, WITH_FIELDS)}`,
    },
    {
      number: 5,
      isBreaking: false,
      summary: "lets an application's transactions reach runs",
      sql: applicationFunctions(schema),
    },
    {
      number: 6,
      isBreaking: false,
      summary: 'keeps the order of requests after logical replication',
      sql: renumberingFunctions(schema),
    },
  ]
}

const TEXT = 'text collate "C" not null'

/** The words with which the function `apply` stores fields. */
interface FieldWords {
  /** The values that follow a row's state. @param path an expression */
  readonly values: (path: string) => string
  /** The assignments that follow that of the state. @param values as above */
  readonly assignments: (values: string) => string
  /** Runs between the rows and the timers. */
  readonly afterRows: string
}

const NO_FIELDS: FieldWords = { values: () => '', assignments: () => '', afterRows: '' }

/**
 * The first entry of `timed` may have the fields by path, so the function keeps its arguments. A write that has none
 * leaves its row without fields.
 */
const WITH_FIELDS: FieldWords = {
  values: (path) =>
    `, (timed #>> array['0', 'fields', ${path}, 'version'])::integer, timed #> array['0', 'fields', ${path}, 'values']`,
  assignments: (values) => `, (fields_version, fields) = (${values.slice(', '.length)})`,
  afterRows: "\n  if timed -> 0 ? 'fields' then timed = timed - 0; end if;",
}

function creation(schema: string): string {
  const deleteTimers = `if w.deletes <> '{}' then delete from ${schema}.timers where path = w.path and name = any(w.deletes); end if;`
  return `
do $$ begin if to_regnamespace('${schema}') is null then create schema ${schema}; end if; end $$;
create table ${schema}.meta (format integer not null, id text not null, purged bigint not null);
insert into ${schema}.meta values (1, gen_random_uuid(), 0);
create table ${schema}.entities (path ${TEXT} primary key, rev bigint not null, version integer not null, state bytea not null);
create table ${schema}.receipts (id ${TEXT}, path ${TEXT}, expires bigint not null, result bytea not null, primary key (id, path));
create index on ${schema}.receipts (expires);
create table ${schema}.timers (path ${TEXT}, name ${TEXT}, id ${TEXT}, due bigint not null, attempts integer not null,
  error text not null, body bytea not null, primary key (path, name));
create index on ${schema}.timers (due, id);
create index on ${schema}.timers (due) where attempts > 0;

create function ${schema}.is_store(store text, known integer) returns boolean language plpgsql stable as $$
declare meta ${schema}.meta;
begin
  select * into meta from ${schema}.meta;
  if meta.format > known then raise 'it has format %, and this version knows %', meta.format, known using errcode = 'GR001'; end if;
  if meta.id is distinct from store then raise 'it was replaced by another store' using errcode = 'GR002'; end if;
  return true;
end $$;

-- Rows that are absent cannot be locked, so this locks paths. Each later statement has a new snapshot, and so sees
-- all that the last holder of the lock wrote. A plain statement would check against its snapshot from before the wait.
-- The arrays are the columns of the writes and of their receipts. Starting a statement costs more than writing a row, so
-- each handles all rows. None joins a table, because a plan that was made for an empty one would scan it.
create ${applyFunction(schema, writeAll(schema, NO_FIELDS), deleteTimers)}`
}

/** @param write checks and stores the rows and receipts, and sets `refused` */
function applyFunction(schema: string, write: string, deleteTimers: string): string {
  return `function ${schema}.apply(paths text[], bases bigint[], revs bigint[], versions integer[], ats integer[], sizes integer[],
  receipt_paths text[], ids text[], expiries bigint[], receipt_ats integer[], receipt_sizes integer[], timed jsonb, bytes bytea)
returns text[] language plpgsql
set enable_seqscan = off set jit = off set plan_cache_mode = force_generic_plan set lock_timeout = 5000 as $$
declare refused text[]; w record;
begin
  if current_setting('transaction_isolation') <> 'read committed' then
    raise 'its isolation level is %', current_setting('transaction_isolation') using errcode = 'GR003';
  end if;
${write}
  if timed = '[]' then return refused; end if;
  for w in select * from jsonb_to_recordset(timed) x(path text, clears boolean, deletes text[], timers jsonb) where path <> all(refused)
  loop
    if w.clears then delete from ${schema}.timers where path = w.path and starts_with(name, 'timer:'); end if;
    ${deleteTimers}
    if w.timers <> '[]' then
      insert into ${schema}.timers select path, name, id, due, attempts, error, substr(bytes, at, size)
        from jsonb_to_recordset(w.timers) x(path text, name text, id text, due bigint, attempts integer, error text, at integer, size integer)
        on conflict (path, name) do update set id = excluded.id, due = excluded.due, attempts = excluded.attempts,
          error = excluded.error, body = excluded.body;
    end if;
  end loop;
  return refused;
end $$;`
}

function writeAll(schema: string, fields: FieldWords): string {
  const changed = `select path, rev, version, substr(bytes, at, size)${fields.values('path')}
    from unnest(paths, bases, revs, versions, ats, sizes) x(path, base, rev, version, at, size)
    where rev not in (base, 0) and path <> all(refused)`
  return `  -- One order for all locks prevents deadlocks.
  perform pg_advisory_xact_lock(hash) from (select hashtextextended(path, 0) hash from unnest(paths) x(path) order by 1) hashes;
  -- One snapshot for the receipts and the meta row, so a purge cannot come between them.
  refused = array(
    select path from unnest(paths, bases) x(path, base)
      where base <> coalesce((select rev from ${schema}.entities where path = x.path), 0)
    union all
    select path from unnest(receipt_paths, ids, expiries) x(path, id, expires)
      where expires <= (select purged from ${schema}.meta)
        or (select true from ${schema}.receipts where id = x.id and path = x.path));
  -- A new row must not replace one that an import has just inserted.
  if 0 = any(bases) then
    insert into ${schema}.entities ${changed} and base = 0;
  end if;
  insert into ${schema}.entities ${changed} and base <> 0
    on conflict (path) do update set rev = excluded.rev, version = excluded.version, state = excluded.state${fields.assignments(', excluded.fields_version, excluded.fields')};
  if 0 = any(revs) then
    delete from ${schema}.entities where path = any(array(
      select path from unnest(paths, bases, revs) x(path, base, rev) where rev = 0 and base <> 0 and path <> all(refused)));
  end if;
  insert into ${schema}.receipts select id, path, expires, substr(bytes, at, size)
    from unnest(receipt_paths, ids, expiries, receipt_ats, receipt_sizes) x(path, id, expires, at, size) where path <> all(refused);`
}

/** Does for one write with at most one receipt what `writeAll` does, with the same lock and far simpler plans. */
function writeOne(schema: string, fields: FieldWords): string {
  const values = fields.values('paths[1]')
  const state = 'substr(bytes, ats[1], sizes[1])'
  const receiptIsNew = `not exists (select from ${schema}.meta where expiries[1] <= purged)
      and not exists (select from ${schema}.receipts where id = ids[1] and path = paths[1])`
  return `  -- Unlike perform, a condition starts no statement. It is never true.
  if pg_advisory_xact_lock(hashtextextended(paths[1], 0)) is null then return paths; end if;
  if bases[1] <> 0 and revs[1] not in (0, bases[1]) then
    update ${schema}.entities set rev = revs[1], version = versions[1], state = ${state}${fields.assignments(values)}
      where path = paths[1] and rev = bases[1] and ${receiptIsNew};
    if not found then return paths; end if;
  else
    perform where bases[1] = coalesce((select rev from ${schema}.entities where path = paths[1]), 0) and ${receiptIsNew};
    if not found then return paths; end if;
    if bases[1] = 0 and revs[1] <> 0 then insert into ${schema}.entities values (paths[1], revs[1], versions[1], ${state}${values}); end if;
    if bases[1] <> 0 and revs[1] = 0 then delete from ${schema}.entities where path = paths[1]; end if;
  end if;
  refused = '{}';
  if cardinality(ids) = 1 then
    insert into ${schema}.receipts values (ids[1], paths[1], expiries[1], substr(bytes, receipt_ats[1], receipt_sizes[1]));
  end if;`
}

/** The function keeps its arguments and its rights, so replicas of any release call it without knowing which one it is. */
function fasterApply(schema: string, fields: FieldWords): string {
  const write = `  if cardinality(paths) = 1 and cardinality(ids) <= 1 then
${indent(writeOne(schema, fields))}
  else
${indent(writeAll(schema, fields))}
  end if;${fields.afterRows}`
  // For a list of names, the planner may read all timers of the path, which is a whole backlog of sends.
  const deleteTimers = `for i in 1..cardinality(w.deletes) loop
      delete from ${schema}.timers where path = w.path and name = w.deletes[i];
    end loop;`
  return `create or replace ${applyFunction(schema, write, deleteTimers)}`
}

function indent(lines: string): string {
  return lines.replaceAll(/^/gm, '  ')
}
