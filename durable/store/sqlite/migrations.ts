import type { Migration } from '../migrations.ts'

/** Only ever append to this list. */
export const SQLITE_MIGRATIONS: readonly Migration[] = [
  {
    number: 1,
    isBreaking: true,
    summary: 'creates the tables',
    sql: `
create table meta (format integer not null, id text not null, purged integer not null) strict;
insert into meta values (1, lower(hex(randomblob(16))), 0);
create table entities (path text primary key, rev integer not null, version integer not null, state blob not null) strict;
create table receipts (id text, path text, expires integer not null, result blob not null, primary key (id, path)) strict;
create table timers (path text, name text, id text not null, due integer not null, attempts integer not null,
  error text not null, body blob not null, primary key (path, name)) strict;
create index receipts_expires on receipts (expires);
create index timers_due on timers (due, id);
create index timers_failing on timers (due) where attempts > 0;`,
  },
  {
    number: 2,
    isBreaking: false,
    summary: 'records migrations and the meshes that use the store',
    sql: `
alter table meta add column migration integer not null default 1;
alter table meta add column meshes text not null default '{}';`,
  },
  {
    number: 3,
    isBreaking: false,
    summary: 'stores the fields of entities',
    sql: `
create table entity_field_values (path text primary key, kind text not null, rev integer not null, version integer not null,
  tags text not null, data text not null) strict, without rowid;
create index entity_field_values_version on entity_field_values (kind, version);
create table entity_field_kinds (kind text primary key, tags text not null, filled text, swept text) strict, without rowid;`,
  },
]
