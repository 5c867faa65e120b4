// The connections to PostgreSQL, and its errors.
import { createRequire } from 'node:module'
import { Socket } from 'node:net'
import type Pg from 'pg'
import { describeError } from '../../../node/errors/errors.ts'
import { showStore } from './store-url.ts'
import { StoreFailed } from './store.ts'

/** Connections of one actor to PostgreSQL. @limit Entities */
const POSTGRES_CONNECTIONS = 4
/** The wait for a connection to PostgreSQL. Calls are then repeated until their deadline. @limit Entities */
const POSTGRES_CONNECT_MS = 5_000
/** The wait for an answer of PostgreSQL. Calls are then repeated until their deadline. @limit Entities */
const POSTGRES_QUERY_MS = 10_000

/** Cures by SQLSTATE or system code. None of these errors passes by itself. */
const CURES: readonly (readonly [RegExp, string])[] = [
  [
    /^28|password|SASL|authentication/,
    'correct the user and password in the URL, PGPASSWORD or ~/.pgpass, and check pg_hba.conf',
  ],
  [/^3D000|no such database|database .* does not exist/, 'create the database with createdb, or correct the URL'],
  [/^53100/, 'free some space on its disk'],
  [/^25006/, 'name the primary server, and let it accept writes'],
  [/^42501/, "connect as the database's owner, or grant this user rights on the schema greenroom and its tables"],
  [/^GR001/, 'upgrade greenroom'],
  [/^(GR002|3F000|42P01|42883)/, 'restore the database, or restart all members to use the new one'],
  [/^GR003/, "run ALTER ROLE with SET default_transaction_isolation = 'read committed' for this user"],
  [/SSL|certificate/i, "correct sslmode and sslrootcert in the URL, or the server's certificate"],
  [/^ERR_INVALID_URL/, 'percent-encode special characters in the URL'],
]
/** Lost connections, conflicts, exhausted resources, locks, shutdowns, and a row that an import has just inserted. */
const TRANSIENT = /^(08|40|53|55P03|57|23505)/

export type Query = <Row>(text: string, values?: readonly unknown[]) => Promise<Row[]>

export interface Pool extends AsyncDisposable {
  /** Runs an unnamed statement, which also works behind PgBouncer. @throws StoreFailed */
  readonly query: Query
  /** Takes a connection for a transaction. Disposal closes it, which rolls back. */
  reserve(): Promise<{ query: Query } & Disposable>
}

/** @throws StoreFailed if `pg` is missing */
export function openPool(url: string, from: readonly string[]): Pool {
  const pg = loadPg(from)
  const sockets = new Set<Socket>()
  const pool = new pg.Pool({
    connectionString: url,
    max: POSTGRES_CONNECTIONS,
    connectionTimeoutMillis: POSTGRES_CONNECT_MS,
    query_timeout: POSTGRES_QUERY_MS,
    fallback_application_name: 'greenroom',
    allowExitOnIdle: true,
    // The global parsers belong to the program.
    types: { getTypeParser: (type: number) => parserOf(type) },
    stream: () => {
      const socket: Socket = new Socket().once('close', () => sockets.delete(socket))
      sockets.add(socket)
      return socket
    },
  })
  // A broken connection fails its query, or is replaced if it was idle.
  pool.on('error', () => {}).on('connect', (client) => client.on('error', () => {}))
  const explained = async <T>(work: () => Promise<T>): Promise<T> => {
    try {
      return await work()
    } catch (error) {
      throw explain(error, url, pool.ending)
    }
  }
  const queryOn =
    (on: Pg.Pool | Pg.PoolClient): Query =>
    async <Row>(text: string, values: readonly unknown[] = []) =>
      (await explained(async () => await on.query(text, [...values]))).rows as Row[]
  return {
    query: queryOn(pool),
    async reserve() {
      const client = await explained(async () => await pool.connect())
      return { query: queryOn(client), [Symbol.dispose]: () => client.release(true) }
    },
    async [Symbol.asyncDispose]() {
      // A server that hangs never answers the goodbye, so nothing waits for that.
      if (!pool.ending) pool.end().catch(() => {})
      await Promise.all(
        [...sockets].map(async (socket) => await new Promise((done) => socket.destroy().once('close', done))),
      )
    },
  }
}

/** Bundlers do not follow this `require`, so `pg` stays out of every bundle. */
function loadPg(from: readonly string[]): typeof Pg {
  for (const base of [import.meta.url, ...from.filter((url) => url.startsWith('file:'))]) {
    try {
      return createRequire(base)('pg') as typeof Pg
    } catch (error) {
      if (!describeError(error).includes("Cannot find module 'pg'"))
        throw new StoreFailed(`the package pg cannot be loaded (${describeError(error)}): install it again`, {
          cause: error,
        })
    }
  }
  throw new StoreFailed("a PostgreSQL store needs the package pg: run 'npm install pg' in your project")
}

function parserOf(type: number): (text: string) => unknown {
  const [BYTEA, BIGINT, INTEGER, JSON_TYPE] = [17, 20, 23, 114]
  if (type === BYTEA) return parseBytes
  return type === BIGINT || type === INTEGER ? Number : type === JSON_TYPE ? JSON.parse : String
}

/** Reads both settings of `bytea_output`. */
function parseBytes(text: string): Uint8Array {
  if (text.startsWith('\\x')) return Buffer.from(text.slice(2), 'hex')
  const unescaped = (_: string, code: string): string =>
    code === '\\' ? code : String.fromCodePoint(parseInt(code, 8))
  return Buffer.from(text.replaceAll(/\\(\\|\d{3})/g, unescaped), 'latin1')
}

function explain(error: unknown, url: string, isClosed: boolean): StoreFailed {
  const location = showStore(url)
  if (isClosed) return new StoreFailed(`the store ${location} is closed`)
  const { code = '', message = '', severity } = error as Partial<Pg.DatabaseError>
  const why = (message || code).replaceAll(url, location)
  const cure = CURES.find(([pattern]) => pattern.test(`${code} ${why}`))?.[1]
  const isTransient = cure === undefined && (severity === undefined || TRANSIENT.test(code))
  const otherwise = isTransient ? 'check that the server runs and can be reached' : "see the server's log"
  // The original may hold the URL or the client, and so the password.
  const cause = Object.assign(new Error(why), { code })
  return new StoreFailed(`the store ${location} failed (${why}): ${cure ?? otherwise}`, { cause, isTransient })
}
