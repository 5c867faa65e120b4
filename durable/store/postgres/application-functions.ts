// Migrations 5 and 6: the functions that run in an application's own transactions. A migration never changes, so this file spells
// out its names and limits. store/inbox.ts has the same names.

/** The functions run with their owner's rights. A fixed search path keeps callers from substituting a function or an operator. */
const DEFINER = 'language plpgsql security definer set search_path = pg_catalog, pg_temp'
const PAGE_DUE = 253_370_764_800_001
/** In MessagePack: a list of '$page' and a list of two, whose first is a float. */
const REQUEST_START = '92a5247061676592cb'

/** @param schema its quoted name */
export function applicationFunctions(schema: string): string {
  const number = `nextval('${schema}.request_numbers')`
  return `
-- It begins at the present microsecond, so that requests which are imported from an older store come first.
create sequence ${schema}.request_numbers;
do $$ begin perform setval('${schema}.request_numbers', (extract(epoch from now()) * 1000000)::bigint); end $$;
${startFunction(schema, 'create', number)}
${requestFunction(schema, 'create', number)}
${onceFunction(schema)}
revoke all on function ${schema}.start, ${schema}.request, ${schema}.once from public;`
}

/**
 * Logical replication copies no sequence, so the copy's begins at 1, below the numbers of the waiting requests. These
 * functions move such a sequence to the present microsecond. They keep the rights of those that they replace.
 */
export function renumberingFunctions(schema: string): string {
  const sequence = `'${schema}.request_numbers'`
  const number = `(select case when drawn > 1e15 then drawn
      else setval(${sequence}, (extract(epoch from clock_timestamp()) * 1000000)::bigint) end from nextval(${sequence}) drawn)`
  return startFunction(schema, 'create or replace', number) + requestFunction(schema, 'create or replace', number)
}

function startFunction(schema: string, create: string, number: string): string {
  const refuse = (message: string): string => `raise '${message}' using errcode = 'invalid_parameter_value';`
  return `
${create} function ${schema}.start(workflow text, key text, args jsonb default '[]') returns void ${DEFINER} as $$
declare
  escaped text = replace(key, chr(1), chr(1) || chr(2));
  payload bytea = convert_to(args::text, 'UTF8');
begin
  if workflow is null or workflow collate "C" !~ '^[A-Za-z0-9_.-]+$' or length(workflow) > 64 then
    ${refuse('greenroom: the name of a workflow has 1 to 64 letters, digits, _ . or -')}
  end if;
  if key is null or octet_length(escaped) > 1024 or key collate "C" ~ '/[A-Za-z0-9_.-]+::' then
    ${refuse('greenroom: the key of a run must be a text of up to 1024 bytes, without the /NAME:: of a child')}
  end if;
  if jsonb_typeof(args) is distinct from 'array' then
    ${refuse('greenroom: args must be a JSON array with an item for each argument: use jsonb_build_array()')}
  end if;
  if length(payload) > 1000000 then
    ${refuse('greenroom: args have over 1000000 bytes: store them in a table, and pass their key')}
  end if;
  ${insertRequest(schema, number, "workflow || '/' || escaped", 'text')}
end $$;`
}

function requestFunction(schema: string, create: string, number: string): string {
  return `
${create} function ${schema}.request(store text, xact text, run text, payload bytea) returns text ${DEFINER} as $$
begin
  ${checks(schema)}
  ${insertRequest(schema, number, 'run', 'bytes')}
  return 'done';
end $$;`
}

function onceFunction(schema: string): string {
  const insert = `insert into ${schema}.timers values (run, 'timer:once ' || step, 'once:' || step, ${PAGE_DUE}, 0, '', page)`
  const row = `${schema}.timers where path = run and name = 'timer:once ' || step`
  return `
create function ${schema}.once(store text, xact text, act text, run text, step text, page bytea) returns text ${DEFINER}
set enable_seqscan = off set jit = off as $$
begin
  ${checks(schema)}
  if act = 'claim' then
    -- This waits for another attempt's open transaction.
    ${insert} on conflict do nothing;
    if not found then return concat('found ', (select encode(body, 'base64') from ${row})); end if;
    -- At a higher level, the run would be read as it was when the transaction began.
    if current_setting('transaction_isolation') <> 'read committed' then return 'claimed'; end if;
    return concat('claimed ', (select encode(state, 'base64') from ${schema}.entities where path = run));
  elsif act = 'store' then
    -- Unlike an update, this takes no predicate lock, with which serializable transactions of other steps would conflict.
    ${insert} on conflict (path, name) do update set body = page;
  elsif act = 'release' then
    delete from ${row};
  end if;
  return 'done';
end $$;`
}

/** Checks the transaction and the store. A failure is returned rather than raised, because each client wraps errors in its own way. */
function checks(schema: string): string {
  return `if xact is distinct from pg_current_xact_id_if_assigned()::text then return 'no-transaction'; end if;
  if exists (select from ${schema}.meta where id <> store) then return 'other-store'; end if;`
}

/** Inserts a request, whose body has the time in microseconds since 1970, and `payload`. `number` and `path` are expressions. */
function insertRequest(schema: string, number: string, path: string, payloadType: 'text' | 'bytes'): string {
  const tag = payloadType === 'text' ? 'db' : 'c6'
  return `declare
    number text = lpad(${number}::text, 19, '0');
    target text = ${path};
    page bytea = decode('${REQUEST_START}', 'hex') || float8send(round(date_part('epoch', clock_timestamp()) * 1000000))
      || decode('${tag}', 'hex') || int4send(length(payload)) || payload;
  begin
    insert into ${schema}.timers values (target, 'send:request ' || number,
      'request:' || split_part(target, '/', 1) || '/' || number, ${PAGE_DUE}, 0, '', page);
  end;`
}
