// Reads what applications' transactions have inserted. It needs no migration, and the rules of sql.ts apply.
import { STORE_PAGE } from '../format.ts'
import { ONCE_ID, REQUEST_ID, REQUEST_NAME, type StoredInbox } from '../inbox.ts'
import { DUE_BOUNDS } from '../timer-status.ts'
import type { Pool } from './pool.ts'
import { isStoreIn, page } from './sql.ts'

const COLUMNS = 'path, name, id, due, attempts, error, body'
/** A step's id begins with that of its run. */
const RUN_ID_LENGTH = 23
// No character of a workflow's name or of a number comes after a tilde.
const HAS_REQUEST_NAME = `name > '${REQUEST_NAME}' and name < '${REQUEST_NAME}~'`

/** @param schema its quoted name */
export function postgresInbox(pool: Pool, schema: string, storeId: string): StoredInbox {
  const sql = statementsFor(schema)
  const ask = async <Row>(text: string, ...values: unknown[]): Promise<Row[]> =>
    await pool.prepared<Row>(text, [storeId, ...values])
  return {
    heads: async () => await ask(sql.heads),
    ofWorkflow: async (workflow) => await ask(sql.ofWorkflow, `${REQUEST_ID}${workflow}/`),
    ofRun: async (path) => await ask(sql.ofRun, path),
    async hasRequests(paths) {
      const rows = await ask<{ path: string }>(sql.hasRequests, paths)
      const found = new Set(rows.map(({ path }) => path))
      return paths.map((path) => found.has(path))
    },
    drop: async ({ path, name }) => void (await ask(sql.drop, path, name)),
    deleteOrphans: async () => void (await ask(sql.deleteOrphans)),
  }
}

function statementsFor(schema: string): Record<keyof StoredInbox, string> {
  const isStore = isStoreIn(schema)
  const timers = `${schema}.timers`
  const pages = `${timers} where due = ${DUE_BOUNDS.pages}`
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
      select substr(split_part(head, '/', 1), ${REQUEST_ID.length + 1}) workflow, head id from heads
      where head is not null and ${isStore} limit ${STORE_PAGE}`,
    ofWorkflow: firstPage(`${pages} and id > $2 and id < $2 || '~'`, 'id'),
    ofRun: firstPage(`${timers} where path = $2 and ${HAS_REQUEST_NAME}`, 'name'),
    hasRequests: `select path from unnest($2::text[]) w(path)
      where ${isStore} and (select true from ${timers} where path = w.path and ${HAS_REQUEST_NAME} order by name limit 1)`,
    drop: `delete from ${timers} where ${isStore} and path = $2 and name = $3`,
    // A run's encoded row has its id as plain text. A restart changes that id.
    deleteOrphans: `delete from ${pages} and id > '${ONCE_ID}' and id < '${ONCE_ID}~' and ${isStore}
      and (select position(${runId} in state) > 0 from ${schema}.entities where path = timers.path) is not true`,
  }
}
