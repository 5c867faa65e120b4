// Servers that hold a program's work until the test releases it, and that see what the program leaves behind.
import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { text } from 'node:stream/consumers'
import type { Postgres } from '../../support/postgres.ts'

interface Witness {
  /** Tells a program where the server is. */
  readonly env: Record<string, string>
  /** Makes work wait from now on. */
  hold(): Promise<unknown>
  release(): Promise<unknown>
  /** How many requests, queries or transactions are open. */
  countOpen(): Promise<number>
}

export interface DatabaseWitness extends Witness {
  countConnections(): Promise<number>
}

interface Work {
  readonly owner: string
  readonly identity: string
  /** Of a subprocess that has sent it. */
  readonly pid?: string
}

export interface HttpWitness extends Witness {
  /** The query strings of the requests since {@link hold}. */
  readonly seen: readonly Work[]
  isOpen(owner: string): boolean
}

export async function watchHttp(stack: AsyncDisposableStack): Promise<HttpWitness> {
  const seen: Work[] = []
  const open = new Map<ServerResponse, Work>()
  let isHolding = false
  const server = createServer((request, response) => {
    const work = Object.fromEntries(new URL(request.url!, 'http://witness').searchParams) as unknown as Work
    seen.push(work)
    open.set(response, work)
    response.on('close', () => open.delete(response))
    if (!isHolding) response.end('1')
  })
  // A program must not need the server's help to end.
  server.keepAliveTimeout = 0
  await once(server.listen(0, '127.0.0.1'), 'listening')
  stack.defer(() => server.close().closeAllConnections())
  return {
    env: { WITNESS_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}` },
    seen,
    async hold() {
      seen.length = 0
      isHolding = true
    },
    async release() {
      isHolding = false
      for (const response of open.keys()) response.end('1')
    },
    countOpen: async () => open.size,
    isOpen: (owner) => open.values().some((work) => work.owner === owner),
  }
}

/** Holds the advisory lock 1. */
export async function watchPostgres(stack: AsyncDisposableStack, database: Postgres): Promise<DatabaseWitness> {
  const client = stack.use(await database.connect())
  const count = async (condition: string): Promise<number> =>
    (await client.query(`select from pg_stat_activity where usename = 'greenroom' and ${condition}`)).rowCount!
  return {
    env: { PGHOST: database.address, PGPORT: String(database.port), PGUSER: 'greenroom', PGDATABASE: 'greenroom' },
    hold: async () => await client.query('select pg_advisory_lock(1)'),
    release: async () => await client.query('select pg_advisory_unlock_all()'),
    countOpen: async () => await count("state <> 'idle'"),
    countConnections: async () => await count('true'),
  }
}

/** Holds by keeping the list `gate` empty. */
export function watchRedis(port: number): DatabaseWitness {
  async function ask(command: string): Promise<string> {
    const socket = connect(port, '127.0.0.1')
    socket.write(`${command}\r\nQUIT\r\n`)
    return await text(socket)
  }
  const count = async (clients: string): Promise<number> =>
    Number(new RegExp(`^${clients}_clients:(\\d+)`, 'm').exec(await ask('INFO clients'))![1])
  return {
    env: { REDIS_URL: `redis://127.0.0.1:${port}` },
    hold: async () => await ask('DEL gate'),
    release: async () => await ask('LPUSH gate open'),
    countOpen: async () => await count('blocked'),
    // One connection is the question's own.
    countConnections: async () => (await count('connected')) - 1,
  }
}
