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
  perform pg_advisory_xact_lock(hash) from (select hashtextextended(path, 0) hash from unnest(paths) x(path) order by 1) hashes;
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
    insert into greenroom.entities select path, rev, version, substr(bytes, at, size)
    from unnest(paths, bases, revs, versions, ats, sizes) x(path, base, rev, version, at, size)
    where rev not in (base, 0) and path <> all(refused) and base = 0;
  end if;
  insert into greenroom.entities select path, rev, version, substr(bytes, at, size)
    from unnest(paths, bases, revs, versions, ats, sizes) x(path, base, rev, version, at, size)
    where rev not in (base, 0) and path <> all(refused) and base <> 0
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
    if w.clears then delete from greenroom.timers where path = w.path and starts_with(name, 'timer:'); end if;
    if w.deletes <> '{}' then delete from greenroom.timers where path = w.path and name = any(w.deletes); end if;
    if w.timers <> '[]' then
      insert into greenroom.timers select path, name, id, due, attempts, error, substr(bytes, at, size)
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
declare meta greenroom.meta;
begin
  select * into meta from greenroom.meta;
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
    purged bigint NOT NULL
);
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
INSERT INTO greenroom.entities VALUES ('account/ada', 1901680019791503, 0, '\xd4724093a563656e7473a56e6f746573a472696368059081d6ff3b9aca0094d84200000000000000400000000000000000cb8000000000000000c703740100ffa6c3a9f09f9880');
INSERT INTO greenroom.entities VALUES ('account/bob', 3365666508044995, 0, '\xd4724092a563656e7473a56e6f7465730090');
INSERT INTO greenroom.entities VALUES ('account/eve', 3186139133636765, 0, '\xd4724093a563656e7473a56e6f746573a472696368079081d6ff3b9aca0094d84200000000000000400000000000000000cb8000000000000000c703740100ffa6c3a9f09f9880');
INSERT INTO greenroom.entities VALUES ('paper/007é', 4121538613801986, 1, '\x91a67369676e6564');
INSERT INTO greenroom.entities VALUES ('crate/a', 2094724675620740, 0, '\xd4724094a463697479a56b696c6f73a6697350616964a56475654174a44f736c6fcb4004000000000000c2d6ff3b9aca00');
INSERT INTO greenroom.entities VALUES ('crate/b', 3860379720140152, 0, '\xd4724094a463697479a56b696c6f73a6697350616964a56475654174a44f736c6f0ac3c0');
INSERT INTO greenroom.entities VALUES ('crate/c', 4435913195081562, 0, '\xd4724094a463697479a56b696c6f73a6697350616964a56475654174a54bc3b66c6e07c2d6ff77359400');
INSERT INTO greenroom.meta VALUES (1, '01d67a7b-bd30-4eb6-acf4-05ba5d079abf', 0);
INSERT INTO greenroom.receipts VALUES ('cVjEDTl2cgvN0Iotn0000000.0#deposit', 'account/ada', 4007012332074, '\x');
INSERT INTO greenroom.receipts VALUES ('iorder-1#deposit', 'account/ada', 4007098702074, '\x05');
INSERT INTO greenroom.receipts VALUES ('cVjEDTl2cgvN0Iotn0000001.0#plan', 'account/ada', 4007012332178, '\xd40000');
INSERT INTO greenroom.receipts VALUES ('cVjEDTl2cgvN0Iotn0000006.0#deposit', 'account/eve', 4007012332220, '\x');
INSERT INTO greenroom.receipts VALUES ('iIEsTCCY_PaK7uhB9zKdZxX1wwzi-1#deposit', 'account/eve', 4007098702196, '\x07');
INSERT INTO greenroom.receipts VALUES ('cVjEDTl2cgvN0Iotn0000007.0#sign', 'paper/007é', 4007012332282, '\xd40000');
INSERT INTO greenroom.receipts VALUES ('cVjEDTl2cgvN0Iotn0000008.0#update', 'crate/a', 4007012332296, '\xd40000');
INSERT INTO greenroom.receipts VALUES ('cVjEDTl2cgvN0Iotn0000009.0#update', 'crate/b', 4007012332306, '\xd40000');
INSERT INTO greenroom.receipts VALUES ('cVjEDTl2cgvN0Iotn000000a.0#update', 'crate/c', 4007012332326, '\xd40000');
INSERT INTO greenroom.timers VALUES ('account/ada', 'timer:distant', 'VjEDTl2cgvN0Iotn0000002', 4007012302183, 0, '', '\x92a46e6f746591ad64697374616e742074696d6572');
INSERT INTO greenroom.timers VALUES ('account/ada', 'timer:failing', 'VjEDTl2cgvN0Iotn0000003', 1799492309235, 3, 'Error: declined', '\x92a46e6f746591ad6661696c696e672074696d6572');
INSERT INTO greenroom.timers VALUES ('account/bob', 'send:VjEDTl2cgvN0Iotn0000004', 'VjEDTl2cgvN0Iotn0000004', 1799492309263, 3, 'Error: declined', '\x92a46e6f746591ac6661696c696e672073656e64');
ALTER TABLE ONLY greenroom.entities
    ADD CONSTRAINT entities_pkey PRIMARY KEY (path);
ALTER TABLE ONLY greenroom.receipts
    ADD CONSTRAINT receipts_pkey PRIMARY KEY (id, path);
ALTER TABLE ONLY greenroom.timers
    ADD CONSTRAINT timers_pkey PRIMARY KEY (path, name);
CREATE INDEX receipts_expires_idx ON greenroom.receipts USING btree (expires);
CREATE INDEX timers_due_id_idx ON greenroom.timers USING btree (due, id);
CREATE INDEX timers_due_idx ON greenroom.timers USING btree (due) WHERE (attempts > 0);
