SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;
CREATE SCHEMA greenroom;
CREATE FUNCTION greenroom.apply(paths text[], bases bigint[], revs bigint[], versions integer[], ats integer[], sizes integer[], receipt_paths text[], ids text[], expiries bigint[], receipt_ats integer[], receipt_sizes integer[], timed jsonb, bytes bytea) RETURNS text[]
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET lock_timeout TO '5000'
    AS $$
declare refused text[]; w record;
begin
  if current_setting('transaction_isolation') <> 'read committed' then
    raise 'its isolation level is %', current_setting('transaction_isolation') using errcode = 'GR003';
  end if;
  if cardinality(paths) = 1 and cardinality(ids) <= 1 then
    -- Unlike perform, a condition starts no statement. It is never true.
    if pg_advisory_xact_lock(hashtextextended(paths[1], 0)) is null then return paths; end if;
    if bases[1] <> 0 and revs[1] not in (0, bases[1]) then
      update "greenroom".entities set rev = revs[1], version = versions[1], state = substr(bytes, ats[1], sizes[1])
        where path = paths[1] and rev = bases[1] and not exists (select from "greenroom".meta where expiries[1] <= purged)
        and not exists (select from "greenroom".receipts where id = ids[1] and path = paths[1]);
      if not found then return paths; end if;
    else
      perform where bases[1] = coalesce((select rev from "greenroom".entities where path = paths[1]), 0) and not exists (select from "greenroom".meta where expiries[1] <= purged)
        and not exists (select from "greenroom".receipts where id = ids[1] and path = paths[1]);
      if not found then return paths; end if;
      if bases[1] = 0 and revs[1] <> 0 then insert into "greenroom".entities values (paths[1], revs[1], versions[1], substr(bytes, ats[1], sizes[1])); end if;
      if bases[1] <> 0 and revs[1] = 0 then delete from "greenroom".entities where path = paths[1]; end if;
    end if;
    refused = '{}';
    if cardinality(ids) = 1 then
      insert into "greenroom".receipts values (ids[1], paths[1], expiries[1], substr(bytes, receipt_ats[1], receipt_sizes[1]));
    end if;
  else
    -- One order for all locks prevents deadlocks.
    perform pg_advisory_xact_lock(hash) from (select hashtextextended(path, 0) hash from unnest(paths) x(path) order by 1) hashes;
    -- One snapshot for the receipts and the meta row, so a purge cannot come between them.
    refused = array(
      select path from unnest(paths, bases) x(path, base)
        where base <> coalesce((select rev from "greenroom".entities where path = x.path), 0)
      union all
      select path from unnest(receipt_paths, ids, expiries) x(path, id, expires)
        where expires <= (select purged from "greenroom".meta)
          or (select true from "greenroom".receipts where id = x.id and path = x.path));
    -- A new row must not replace one that an import has just inserted.
    if 0 = any(bases) then
      insert into "greenroom".entities select path, rev, version, substr(bytes, at, size)
      from unnest(paths, bases, revs, versions, ats, sizes) x(path, base, rev, version, at, size)
      where rev not in (base, 0) and path <> all(refused) and base = 0;
    end if;
    insert into "greenroom".entities select path, rev, version, substr(bytes, at, size)
      from unnest(paths, bases, revs, versions, ats, sizes) x(path, base, rev, version, at, size)
      where rev not in (base, 0) and path <> all(refused) and base <> 0
      on conflict (path) do update set rev = excluded.rev, version = excluded.version, state = excluded.state;
    if 0 = any(revs) then
      delete from "greenroom".entities where path = any(array(
        select path from unnest(paths, bases, revs) x(path, base, rev) where rev = 0 and base <> 0 and path <> all(refused)));
    end if;
    insert into "greenroom".receipts select id, path, expires, substr(bytes, at, size)
      from unnest(receipt_paths, ids, expiries, receipt_ats, receipt_sizes) x(path, id, expires, at, size) where path <> all(refused);
  end if;
  if timed = '[]' then return refused; end if;
  for w in select * from jsonb_to_recordset(timed) x(path text, clears boolean, deletes text[], timers jsonb) where path <> all(refused)
  loop
    if w.clears then delete from "greenroom".timers where path = w.path and starts_with(name, 'timer:'); end if;
    for i in 1..cardinality(w.deletes) loop
      delete from "greenroom".timers where path = w.path and name = w.deletes[i];
    end loop;
    if w.timers <> '[]' then
      insert into "greenroom".timers select path, name, id, due, attempts, error, substr(bytes, at, size)
        from jsonb_to_recordset(w.timers) x(path text, name text, id text, due bigint, attempts integer, error text, at integer, size integer)
        on conflict (path, name) do update set id = excluded.id, due = excluded.due, attempts = excluded.attempts,
          error = excluded.error, body = excluded.body;
    end if;
  end loop;
  return refused;
end $$;
CREATE FUNCTION greenroom.is_store(store text, known integer) RETURNS boolean
    LANGUAGE plpgsql STABLE
    AS $$
declare meta "greenroom".meta;
begin
  select * into meta from "greenroom".meta;
  if meta.format > known then raise 'it has format %, and this version knows %', meta.format, known using errcode = 'GR001'; end if;
  if meta.id is distinct from store then raise 'it was replaced by another store' using errcode = 'GR002'; end if;
  return true;
end $$;
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE greenroom.entities (
    path text NOT NULL COLLATE pg_catalog."C",
    rev bigint NOT NULL,
    version integer NOT NULL,
    state bytea NOT NULL
);
CREATE TABLE greenroom.meta (
    format integer NOT NULL,
    id text NOT NULL,
    purged bigint NOT NULL,
    migration integer DEFAULT 1 NOT NULL,
    created_at_migration integer DEFAULT 1 NOT NULL,
    meshes jsonb DEFAULT '{}'::jsonb NOT NULL
);
ALTER TABLE ONLY greenroom.meta REPLICA IDENTITY FULL;
CREATE TABLE greenroom.receipts (
    id text NOT NULL COLLATE pg_catalog."C",
    path text NOT NULL COLLATE pg_catalog."C",
    expires bigint NOT NULL,
    result bytea NOT NULL
);
CREATE TABLE greenroom.timers (
    path text NOT NULL COLLATE pg_catalog."C",
    name text NOT NULL COLLATE pg_catalog."C",
    id text NOT NULL COLLATE pg_catalog."C",
    due bigint NOT NULL,
    attempts integer NOT NULL,
    error text NOT NULL,
    body bytea NOT NULL
);
INSERT INTO greenroom.entities VALUES ('account/ada', 2296429360449590, 0, '\xd4724093a563656e7473a56e6f746573a472696368059081d6ff3b9aca0094d84200000000000000400000000000000000cb8000000000000000c703740100ffa6c3a9f09f9880');
INSERT INTO greenroom.entities VALUES ('account/bob', 3141737603940131, 0, '\xd4724092a563656e7473a56e6f7465730090');
INSERT INTO greenroom.entities VALUES ('account/eve', 329680167825586, 0, '\xd4724093a563656e7473a56e6f746573a472696368079081d6ff3b9aca0094d84200000000000000400000000000000000cb8000000000000000c703740100ffa6c3a9f09f9880');
INSERT INTO greenroom.entities VALUES ('paper/007é', 2704607716632586, 1, '\x91a67369676e6564');
INSERT INTO greenroom.entities VALUES ('crate/a', 474465414751253, 0, '\xd4724094a463697479a56b696c6f73a6697350616964a56475654174a44f736c6fcb4004000000000000c2d6ff3b9aca00');
INSERT INTO greenroom.entities VALUES ('crate/b', 1371018483168581, 0, '\xd4724094a463697479a56b696c6f73a6697350616964a56475654174a44f736c6f0ac3c0');
INSERT INTO greenroom.entities VALUES ('crate/c', 267809942158759, 0, '\xd4724094a463697479a56b696c6f73a6697350616964a56475654174a54bc3b66c6e07c2d6ff77359400');
INSERT INTO greenroom.entities VALUES ('greenroom/schedule/clock/tick', 1453790920016133, 0, '\xd4724093a472756c65a46c617374a46e657874af2a202a202a202a202a202a20555443cb427a2fa19b332000cb427a2fa19b718000');
INSERT INTO greenroom.entities VALUES ('clock/all', 527594176810737, 0, '\x95cb427a2fa19a390000cb427a2fa19a778000cb427a2fa19ab60000cb427a2fa19af48000cb427a2fa19b330000');
INSERT INTO greenroom.meta VALUES (1, '792ea704-d3f7-4c4c-8c53-2b1e8bec2643', 0, 3, 3, '{"studio": 1799492313309}');
INSERT INTO greenroom.receipts VALUES ('cP8SXkNseb_Ul1mLw0000000.0#deposit', 'account/ada', 4007012343397, '\x');
INSERT INTO greenroom.receipts VALUES ('iorder-1#deposit', 'account/ada', 4007098713397, '\x05');
INSERT INTO greenroom.receipts VALUES ('cP8SXkNseb_Ul1mLw0000001.0#plan', 'account/ada', 4007012343519, '\xd40000');
INSERT INTO greenroom.receipts VALUES ('cP8SXkNseb_Ul1mLw0000008.0#deposit', 'account/eve', 4007012343648, '\x');
INSERT INTO greenroom.receipts VALUES ('iIEsTCCY_PaK7uhB9zKdZxX1wwzi-1#deposit', 'account/eve', 4007098713548, '\x07');
INSERT INTO greenroom.receipts VALUES ('cP8SXkNseb_Ul1mLw0000009.0#sign', 'paper/007é', 4007012343701, '\xd40000');
INSERT INTO greenroom.receipts VALUES ('cP8SXkNseb_Ul1mLw000000a.0#update', 'crate/a', 4007012343727, '\xd40000');
INSERT INTO greenroom.receipts VALUES ('cP8SXkNseb_Ul1mLw000000b.0#update', 'crate/b', 4007012343755, '\xd40000');
INSERT INTO greenroom.receipts VALUES ('cP8SXkNseb_Ul1mLw000000c.0#update', 'crate/c', 4007012343793, '\xd40000');
INSERT INTO greenroom.timers VALUES ('account/ada', 'timer:distant', 'P8SXkNseb_Ul1mLw0000002', 4007012313520, 0, '', '\x92a46e6f746591ad64697374616e742074696d6572');
INSERT INTO greenroom.timers VALUES ('account/bob', 'send:P8SXkNseb_Ul1mLw0000006', 'P8SXkNseb_Ul1mLw0000006', 253370764800000, 1, 'Error: declined', '\x92a86e6f74654f6e636591ab7061726b65642073656e64');
INSERT INTO greenroom.timers VALUES ('account/ada', 'timer:parked', 'P8SXkNseb_Ul1mLw0000005', 253370764800000, 1, 'Error: declined', '\x92a86e6f74654f6e636591ac7061726b65642074696d6572');
INSERT INTO greenroom.timers VALUES ('account/ada', 'timer:failing', 'P8SXkNseb_Ul1mLw0000003', 1799492320659, 3, 'Error: declined', '\x92a46e6f746591ad6661696c696e672074696d6572');
INSERT INTO greenroom.timers VALUES ('account/bob', 'send:P8SXkNseb_Ul1mLw0000004', 'P8SXkNseb_Ul1mLw0000004', 1799492320711, 3, 'Error: declined', '\x92a46e6f746591ac6661696c696e672073656e64');
ALTER TABLE ONLY greenroom.entities
    ADD CONSTRAINT entities_pkey PRIMARY KEY (path);
ALTER TABLE ONLY greenroom.receipts
    ADD CONSTRAINT receipts_pkey PRIMARY KEY (id, path);
ALTER TABLE ONLY greenroom.timers
    ADD CONSTRAINT timers_pkey PRIMARY KEY (path, name);
CREATE INDEX receipts_expires_idx ON greenroom.receipts USING btree (expires);
CREATE INDEX timers_due_id_idx ON greenroom.timers USING btree (due, id);
CREATE INDEX timers_due_idx ON greenroom.timers USING btree (due) WHERE (attempts > 0);
