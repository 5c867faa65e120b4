// Durable counters without greenroom. Each syncs before it answers.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { Agent, request } from 'node:http'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import pg from 'pg'
import { installTools } from '../../test/support/installed.ts'

export interface Counters {
  increment(key: number): Promise<unknown>
  read(key: number): Promise<number>
}

const TABLE = 'create table counters (key text primary key, count integer not null)'
const UPSERT =
  'insert into counters values ($1, 1) on conflict (key) do update set count = counters.count + 1 returning count'
const SELECT = 'select count from counters where key = $1'

/** The count stays in memory, as in an entity. workerd holds the reply until the write is synced. */
const WORKER = `
export class Counter {
  constructor({ storage }) {
    this.kv = storage.kv
    this.count = this.kv.get('count') ?? 0
  }
  fetch({ method }) {
    if (method === 'GET') return new Response(String(this.kv.get('count') ?? 0))
    this.kv.put('count', ++this.count)
    return new Response(String(this.count))
  }
}
export default { fetch: (request, env) => env.COUNTERS.getByName(request.url).fetch(request) }`

/** Without `preventEviction`, the objects would have to be opened again after the others' turns. */
const CONFIG = `
using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [
    (name = "disk", disk = (path = "objects", writable = true)),
    (name = "main", worker = (
      modules = [(name = "worker.js", esModule = embed "worker.js")],
      compatibilityDate = "2026-12-01",
      durableObjectNamespaces = [(className = "Counter", uniqueKey = "counter", enableSql = true, preventEviction = true)],
      durableObjectStorage = (localDisk = "disk"),
      bindings = [(name = "COUNTERS", durableObjectNamespace = "Counter")])),
  ],
  sockets = [(name = "http", address = "127.0.0.1:0", http = (), service = "main")]);`

export async function startWorkerd(folder: string): Promise<Counters & AsyncDisposable> {
  const load = createRequire(join(await installTools('workerd@1.20270101.1'), 'index.js'))
  mkdirSync(join(folder, 'objects'))
  writeFileSync(join(folder, 'worker.js'), WORKER)
  writeFileSync(join(folder, 'config.capnp'), CONFIG)
  const server = spawn((load('workerd') as { default: string }).default, ['serve', 'config.capnp', '--control-fd=3'], {
    cwd: folder,
    stdio: ['ignore', 'inherit', 'inherit', 'pipe'],
  })
  const exited = once(server, 'exit')
  process.once('exit', () => server.kill('SIGKILL'))
  const first = await createInterface({ input: server.stdio[3] as Readable })
    [Symbol.asyncIterator]()
    .next()
  if (first.done === true) throw new Error('workerd exited before it listened')
  const { port } = JSON.parse(first.value) as { port: number }
  // Unlike fetch, this client costs little beside the server. It drops idle connections before the server does.
  const agent = new Agent({ keepAlive: true, timeout: 2_000 })
  const ask = async (method: string, key: number): Promise<number> =>
    await new Promise((resolve, reject) => {
      request({ host: '127.0.0.1', port, agent, method, path: `/${key}` }, (response) => {
        let text = ''
        response.on('data', (part: Buffer) => {
          text += part.toString()
        })
        response.on('end', () => (response.statusCode === 200 ? resolve(Number(text)) : reject(new Error(text))))
      })
        .on('error', reject)
        .end()
    })
  return {
    increment: (key) => ask('POST', key),
    read: (key) => ask('GET', key),
    async [Symbol.asyncDispose]() {
      agent.destroy()
      server.kill('SIGKILL')
      await exited
    },
  }
}

/** One commit for each increment, in the caller's own thread. */
export function openBareSqlite(file: string): Counters & Disposable {
  const db = new (process.getBuiltinModule('node:sqlite').DatabaseSync)(file)
  db.exec(`pragma journal_mode = wal; pragma synchronous = full; pragma fullfsync = on; ${TABLE}`)
  const [upsert, select] = [db.prepare(UPSERT), db.prepare(SELECT)]
  return {
    increment: (key) => Promise.resolve(upsert.all({ $1: String(key) })),
    read: (key) => Promise.resolve(Number(select.get({ $1: String(key) })?.['count'])),
    [Symbol.dispose]: () => db.close(),
  }
}

/** One prepared statement for each increment, on 16 connections. */
export async function openUpserts(url: string): Promise<Counters & AsyncDisposable> {
  const pool = new pg.Pool({ connectionString: url, max: 16, idleTimeoutMillis: 0 })
  // The server may stop before the connections have closed.
  pool.on('error', () => {})
  await pool.query(TABLE)
  return {
    increment: (key) => pool.query({ name: 'upsert', text: UPSERT, values: [key] }),
    read: async (key) => (await pool.query<{ count: number }>(SELECT, [key])).rows[0]!.count,
    [Symbol.asyncDispose]: () => pool.end(),
  }
}
