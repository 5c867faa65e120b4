// Runs SQL through the transactions of other libraries, which it knows only by their shapes.
import { InvalidArgument } from '../../node/errors/errors.ts'
import { isObject } from '../../node/errors/is-error.ts'

/** Runs one statement, and returns the first column of its rows. */
export type RunSql = (text: string) => Promise<unknown[]>

type Method = (argument: unknown) => unknown

interface Client {
  /** postgres.js */
  readonly unsafe?: Method
  readonly end?: unknown
  /** knex and Kysely */
  readonly raw?: Method
  readonly executeQuery?: Method
  readonly isTransaction?: boolean
  /** Drizzle */
  readonly execute?: Method
  readonly $client?: Client
  /** pg */
  readonly query?: Method
  readonly totalCount?: number
}

/** @throws InvalidArgument */
export function sqlRunnerOf(transaction: unknown): RunSql {
  const client = (transaction ?? {}) as Client
  const send = senderOf(client)
  if (isPool(client))
    throw new InvalidArgument(
      "a pool was given in place of a transaction: pass the 'tx' of db.transaction((tx) => …), or a client on which 'begin' was sent",
    )
  return async (text) => firstColumn(await send(text))
}

function senderOf(client: Client): (text: string) => unknown {
  if (typeof client.executeQuery === 'function') return (text) => client.executeQuery!(kyselyQuery(text))
  const method = (['unsafe', 'raw', 'query', 'execute'] as const).find((name) => typeof client[name] === 'function')
  if (method !== undefined) return (text) => client[method]!(text)
  if (typeof client === 'function') return (text) => Reflect.apply(client, undefined, [text, []]) as unknown
  // The value is not shown, because it may hold a password.
  throw new InvalidArgument(
    'the transaction is none of pg, Drizzle, Kysely, knex or postgres.js: await it if it is a promise, or pass a function such as (text) => tx.query(text)',
  )
}

/** Recognises a pool by its shape. Asking the database could wait for ever for the connection that the caller holds. */
function isPool(client: Client): boolean {
  if (client.$client !== undefined) return isPool(client.$client)
  if (typeof client.executeQuery === 'function') return client.isTransaction === false
  if (typeof client !== 'function') return typeof client.totalCount === 'number'
  const { unsafe, end, raw, isTransaction } = client as Client
  return unsafe === undefined ? raw !== undefined && isTransaction !== true : end !== undefined
}

function kyselyQuery(sql: string): object {
  const query = { kind: 'RawNode', sqlFragments: [sql], parameters: [] }
  return { sql, parameters: [], query, queryId: { queryId: 'greenroom' } }
}

/** Picks the column by position, because a plug-in may rename columns. */
function firstColumn(result: unknown): unknown[] {
  const rows = Array.isArray(result) ? result : (result as { rows?: unknown } | undefined)?.rows
  if (!Array.isArray(rows)) return []
  return Array.from(rows, (row: unknown): unknown => (isObject(row) ? Object.values(row)[0] : row))
}
