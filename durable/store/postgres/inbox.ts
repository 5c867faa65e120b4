// Reads what applications' transactions have inserted. It needs no migration, and the rules of sql.ts apply.
import { STORE_PAGE } from '../format.ts'
import { ONCE_ID, REQUEST_ID, type StoredInbox } from '../inbox.ts'
import { DUE_BOUNDS } from '../timer-status.ts'
import type { Pool } from './pool.ts'
import { HAS_REQUEST_NAME, isStoreIn, page } from './sql.ts'

const COLUMNS = 'path, name, id, due, attempts, error, body'
/** A step's id begins with that of its run. */
const RUN_ID_LENGTH = 23

interface Probe {
  /** How many of the workflows have a request after the given number. */
  readonly found: number
  /** The sequence's last request number, or null if this role may not read it. */
  readonly number: string | null
  /** The open transactions that have taken a number. Only they can still commit a request with a lower one. */
  readonly writers: readonly string[]
}

/** @param schema its quoted name */
export function postgresInbox(pool: Pool, schema: string, storeId: string): StoredInbox {
  const sql = statementsFor(schema)
  const ask = async <Row>(text: string, ...values: unknown[]): Promise<Row[]> =>
    await pool.prepared<Row>(text, [storeId, ...values])
  let probes: [older?: Probe | undefined, last?: Probe] = []
  return {
    async heads() {
      const [row] = await ask<{ heads: { workflow: string; id: string }[] | null; ms: number }>(sql.heads)
      return { heads: row!.heads ?? [], ms: row!.ms }
    },
    async mayHaveNewRequests(workflows) {
      const [older, last] = probes
      // A transaction may have ended between the last probe's snapshot and its look at the locks, so this reads from the one before.
      const [probe] = await ask<Probe>(sql.mayHaveNewRequests, workflows, older?.number ?? '')
      probes = [last, probe!]
      return probe!.found > 0 || (last?.writers.some((writer) => !probe!.writers.includes(writer)) ?? false)
    },
    ofWorkflow: async (workflow) => await ask(sql.ofWorkflow, `${REQUEST_ID}${workflow}/`),
    ofRun: async (path) => await ask(sql.ofRun, path),
    async lastRequests(paths) {
      const rows = await ask<{ name: string | null }>(sql.lastRequests, paths)
      return rows.map(({ name }) => name ?? undefined)
    },
    drop: async ({ path, name }) => {
      await ask(sql.drop, path, name)
    },
    deleteOrphans: async () => {
      await ask(sql.deleteOrphans)
    },
  }
}

function statementsFor(schema: string): Record<keyof StoredInbox, string> {
  const isStore = isStoreIn(schema)
  const timers = `${schema}.timers`
  const pages = `${timers} where due = ${DUE_BOUNDS.pages}`
  const numbers = `to_regclass('${schema}.request_numbers')`
  const runId = `convert_to(substr(timers.id, ${ONCE_ID.length + 1}, ${RUN_ID_LENGTH}), 'UTF8')`
  const firstAfter = (id: string): string =>
    `(select id from ${pages} and id > ${id} and id < '${REQUEST_ID}~' order by id limit 1)`
  const firstPage = (rows: string, order: string): string =>
    `${page(`select * from ${rows}`, COLUMNS, 'body', order, isStore)} order by ${order}`
  return {
    // It jumps through the index from one workflow to the next. So an idle store costs one look-up.
    heads: `
      with recursive heads(head) as (
        select ${firstAfter(`'${REQUEST_ID}'`)}
        union all select ${firstAfter("split_part(head, '/', 1) || '/~'")} from heads where head is not null)
      select json_agg(found) heads, (extract(epoch from clock_timestamp() - statement_timestamp()) * 1000)::integer ms from (
        select substr(split_part(head, '/', 1), ${REQUEST_ID.length + 1}) workflow, head id from heads
        where head is not null and ${isStore} limit ${STORE_PAGE}) found`,
    // A transaction locks the sequence from before its first number until after its commit.
    mayHaveNewRequests: `
      select (select count((select id from ${pages} and id > prefix || $3 and id < prefix || '~' order by id limit 1))
          from unnest($2::text[]) workflow, concat('${REQUEST_ID}', workflow, '/') prefix) found,
        case when has_sequence_privilege(${numbers}, 'select') then lpad(pg_sequence_last_value(${numbers})::text, 19, '0') end "number",
        array_to_json(array(select virtualtransaction from pg_locks
          where relation = ${numbers} and pid is distinct from pg_backend_pid())) writers
      where ${isStore}`,
    ofWorkflow: firstPage(`${pages} and id > $2 and id < $2 || '~'`, 'id'),
    ofRun: firstPage(`${timers} where path = $2 and ${HAS_REQUEST_NAME}`, 'name'),
    lastRequests: `select (select name from ${timers} where path = w.path and ${HAS_REQUEST_NAME} order by name desc limit 1) "name"
      from unnest($2::text[]) with ordinality w(path, n) where ${isStore} order by n`,
    drop: `delete from ${timers} where ${isStore} and path = $2 and name = $3`,
    // A run's encoded row has its id as plain text. A restart changes that id.
    deleteOrphans: `delete from ${pages} and id > '${ONCE_ID}' and id < '${ONCE_ID}~' and ${isStore}
      and (select position(${runId} in state) > 0 from ${schema}.entities where path = timers.path) is not true`,
  }
}
