-- A store as format 1 wrote it. Never change it: users have such files.
create table meta (format integer not null, id text not null, purged integer not null) strict;
create table entities (path text primary key, rev integer not null, version integer not null, state blob not null) strict;
create table receipts (id text, path text, expires integer not null, result blob not null, primary key (id, path)) strict;
create table timers (path text, name text, id text not null, due integer not null, attempts integer not null,
  error text not null, body blob not null, primary key (path, name)) strict;
create index receipts_expires on receipts (expires);
create index timers_due on timers (due, id);
create index timers_failing on timers (due) where attempts > 0;
insert into meta values (1, 'format-1', 5);
insert into entities values ('cart/007' || char(1, 1) || 'é', 4503599627370496, 2, x'd4724094a5706c61696ea77265636f726473a76f626a65637473a562797465739ad40000c0c3cb8000000000000000cb3ff8000000000000cb7ff8000000000000cb4340000000000000d842ffffffffffffffc00000000000000000a3303037a7c3a9f09f98800092d4724191a16101410293d6ff3b9aca00d4780092a2612ba36769758101d4730091a17894c703740100ffc7097408000000000000e03fc7097409ffffffffffffffffc70374100000');
insert into receipts values ('order-1', 'cart/007' || char(1, 1) || 'é', 2000000000000, x'07');
insert into timers values ('cart/007' || char(1, 1) || 'é', 'timer:expire', 't1', 2000000000000, 1, 'no', x'92a66578706972659101');
