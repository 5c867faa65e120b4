// The package pg: where it is found, and how it is set up.
import { createRequire } from 'node:module'
import type { Socket } from 'node:net'
import type Pg from 'pg'
import { describeError } from '../../../node/errors/errors.ts'
import { StoreFailed } from '../store.ts'
import type { Login } from './login.ts'

/**
 * Bundlers do not follow this `require`, so `pg` stays out of every bundle.
 *
 * @throws StoreFailed
 */
export function loadPg(from: readonly string[]): typeof Pg {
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

/** Whether `pg` supports channel binding, as it does since 8.14. */
export function canBindChannel(pg: typeof Pg): boolean {
  return 'enableChannelBinding' in new pg.Client(WITHOUT_TLS)
}

/** TLS is the socket's matter. These keep `pg` from reading PGSSLMODE and PGSSLNEGOTIATION. */
const WITHOUT_TLS = { ssl: false, sslnegotiation: 'postgres' } as const

/** A client that logs in over a socket which is already open. */
export function newClient(pg: typeof Pg, socket: Socket, session: Pg.ClientConfig, login: Login): Pg.Client {
  // `pg` connects the stream that it is given, and then waits for the event.
  const connect = (): void => process.nextTick(() => socket.emit('connect'))
  const client = new pg.Client({
    ...session,
    ...WITHOUT_TLS,
    stream: () => Object.assign(socket, { connect }),
    password: () => login.password(),
    enableChannelBinding: login.bindsChannel,
    // The global parsers belong to the program.
    types: { getTypeParser: (type: number) => parserOf(type) },
  })
  login.watch(client)
  return client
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
