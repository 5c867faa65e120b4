// PostgreSQL and PgBouncer of a test's own, in a temporary folder.
import { type ChildProcess, execFile } from 'node:child_process'
import { chownSync, existsSync, globSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { promisify } from 'node:util'
import pg from 'pg'
import { eventually } from './eventually.ts'
import { end, onFreePort, signalAll, startServer } from './server-process.ts'

const NOBODY = 65_534
const isRoot = process.getuid?.() === 0
/** Neither server runs as root. They also end when the test's process is killed. */
const AS_USER = isRoot ? `setpriv --reuid ${NOBODY} --regid ${NOBODY} --clear-groups --pdeathsig QUIT`.split(' ') : []

const FOLDERS = [
  ...(process.env['PATH'] ?? '').split(delimiter),
  ...globSync('/usr/lib/postgresql/*/bin').toSorted((a, b) => b.localeCompare(a, 'en', { numeric: true })),
  '/usr/sbin',
]
const find = (name: string): string | undefined => FOLDERS.map((folder) => join(folder, name)).find(existsSync)

export interface PostgresOptions {
  /** Of the user `greenroom`, and part of the URLs. Default: none is asked for. */
  readonly password?: string
  /** The IPv4 address to listen on. Default: 127.0.0.1. */
  readonly address?: string
  /** The network namespace to run in: its name, or a command that enters it, such as `host.command`. */
  readonly namespace?: string | readonly string[]
  /** Where to create its folder. Default: the temporary folder. */
  readonly parentFolder?: string | undefined
  /** Default: true. */
  readonly fsync?: boolean
  /** More settings of postgresql.conf. */
  readonly settings?: Readonly<Record<string, string | number>>
}

export type Place = Pick<PostgresOptions, 'address' | 'namespace'>

export interface Postgres extends AsyncDisposable {
  /** An empty database, which the ordinary user `greenroom` owns. */
  readonly url: string
  readonly address: string
  readonly port: number
  /** Returns the URL of another one. @param options of `create database` */
  newDatabase(options?: string): Promise<string>
  /** Connects the superuser to the database of `url`, also from outside the namespace. */
  connect(url?: string): Promise<pg.Client & AsyncDisposable>
  /** Runs SQL as the superuser in the database of `url`, and returns the rows. */
  sql(text: string, url?: string): Promise<Record<string, unknown>[]>
  /** Ends the server at once, and what it has not written is lost. */
  crash(): Promise<void>
  /** Starts it again, on the same port. */
  start(): Promise<void>
  /** Changes a setting and tells the server to reload. It lasts through restarts. `settings` of the options take precedence. */
  configure(name: string, value: string): Promise<void>
  /** Starts a copy that streams from this server, with its options except for `place`. The caller disposes of it. */
  startStandby(place?: Place): Promise<Postgres>
  /** Ends the server, replaces its data with a copy of `primary`, and starts it as a standby of that. */
  follow(primary: Postgres): Promise<void>
  /** Makes a standby a primary, which waits for no standby of its own. */
  promote(): Promise<void>
  /** The folder of its data and its Unix socket. */
  readonly folder: string
  /** Stops all its processes until the result is disposed. */
  freeze(): Disposable
  /** Starts a PgBouncer in transaction mode, which ends with the server. Returns what turns a URL into one through it. */
  startPgBouncer(): Promise<(url: string) => string>
}

/** Why {@link startPostgres} cannot work here, for `skipIf`. */
export function whyNoPostgres(): string | undefined {
  return find('initdb') === undefined ? 'needs PostgreSQL' : undefined
}

export function whyNoPgBouncer(): string | undefined {
  return whyNoPostgres() ?? (find('pgbouncer') === undefined ? 'needs PgBouncer' : undefined)
}

/** The path of one of PostgreSQL's programs, such as `pg_dump`. */
export function postgresProgram(name: string): string {
  const initdb = find('initdb')
  if (initdb === undefined) throw new Error('PostgreSQL is not installed: skip this test with whyNoPostgres()')
  return join(dirname(realpathSync(initdb)), name)
}

/** Starts a server, which takes about a second. Disposal ends it and removes its files. */
export async function startPostgres(options: PostgresOptions = {}): Promise<Postgres> {
  return await startInFolder(options)
}

/** Starts a standby of `original`, or else a server with new data. */
async function startInFolder(options: PostgresOptions, original?: Postgres): Promise<Postgres> {
  const { password, address = '127.0.0.1', namespace = [], fsync = true } = options
  const enter = typeof namespace === 'string' ? ['ip', 'netns', 'exec', namespace] : namespace
  const method = password === undefined ? 'trust' : 'scram-sha-256'
  const folder = mkdtempSync(join(options.parentFolder ?? tmpdir(), 'greenroom-postgres-'))
  const settings = Object.entries({
    listen_addresses: address,
    unix_socket_directories: folder,
    dynamic_shared_memory_type: 'mmap',
    // PostgreSQL 13 would store an MD5 hash, with which no SCRAM login works.
    password_encryption: 'scram-sha-256',
    fsync,
    // A standby that was away finds the log that it has missed, and asks for it soon.
    wal_keep_size: '512MB',
    wal_retrieve_retry_interval: '100ms',
    ...options.settings,
  }).map(([name, value]) => `--${name}=${value}`)
  const bouncers: ChildProcess[] = []
  let server: ChildProcess | undefined
  let port = 0
  let databases = 0

  const launch = async (on: number): Promise<void> => {
    const command = [...enter, ...AS_USER, postgresProgram('postgres'), '-D', 'data', `--port=${on}`, ...settings]
    server = await startServer(command, folder, /ready to accept/)
  }
  // The server has no TLS.
  const query = address === '127.0.0.1' ? '' : '?sslmode=disable'
  const urlOf = (database: string): string =>
    `postgres://greenroom${password === undefined ? '' : `:${encodeURIComponent(password)}`}@${address}:${port}/${database}${query}`
  const connect = async (url = urlOf('greenroom')): Promise<pg.Client & AsyncDisposable> => {
    const client = new pg.Client({ host: folder, port, user: 'postgres', database: new URL(url).pathname.slice(1) })
    await client.on('error', () => {}).connect()
    return Object.assign(client, { [Symbol.asyncDispose]: async () => await client.end() })
  }
  const sql = async (text: string, url?: string): Promise<Record<string, unknown>[]> => {
    await using client = await connect(url)
    return (await client.query<Record<string, unknown>>(text)).rows
  }
  const create = async (name: string, how = ''): Promise<string> => {
    await sql(`create database ${name} owner greenroom ${how}`, urlOf('postgres'))
    return urlOf(name)
  }
  const dispose = async (): Promise<void> => {
    await Promise.all([...bouncers.map((bouncer) => end(bouncer, 'SIGKILL')), end(server, 'SIGQUIT')])
    rmSync(folder, { recursive: true, force: true })
  }

  try {
    if (isRoot) chownSync(folder, NOBODY, NOBODY)
    if (original === undefined) await createData(folder, method)
    else await copyData(original, folder)
    port = await onFreePort(launch)
    if (original === undefined) {
      const secret = password === undefined ? '' : `password ${pg.escapeLiteral(password)}`
      await sql(`create user greenroom ${secret}`, urlOf('postgres'))
      await create('greenroom')
    }
  } catch (error) {
    await dispose()
    throw error
  }

  return {
    url: urlOf('greenroom'),
    address,
    port,
    folder,
    newDatabase: async (how) => await create(`greenroom_${++databases}`, how),
    connect,
    sql,
    crash: async () => await end(server, 'SIGQUIT'),
    start: async () => await launch(port),
    async configure(name, value) {
      await sql(`alter system set ${name} = ${pg.escapeLiteral(value)}`)
      await sql('select pg_reload_conf()')
    },
    async startStandby(this: Postgres, place) {
      return await startInFolder({ ...options, ...place }, this)
    },
    async follow(primary) {
      await end(server, 'SIGQUIT')
      rmSync(join(folder, 'data'), { recursive: true })
      await copyData(primary, folder)
      await launch(port)
    },
    async promote() {
      // It does not wait, because a standby cancels a long statement that conflicts with its recovery.
      await sql('select pg_promote(false)')
      const isPromoted = async (): Promise<boolean> =>
        (await sql('select pg_is_in_recovery() recovering'))[0]?.['recovering'] === false
      await eventually('the standby is promoted', isPromoted, 30_000)
    },
    freeze() {
      const frozen = server!
      signalAll(frozen, 'SIGSTOP')
      return { [Symbol.dispose]: () => signalAll(frozen, 'SIGCONT') }
    },
    async startPgBouncer() {
      writeFileSync(join(folder, 'users.txt'), `"greenroom" "${(password ?? '').replaceAll('"', '""')}"\n`)
      const front = await onFreePort(async (on) => {
        const lines = [
          `[databases]\n* = host=${address} port=${port}`,
          `[pgbouncer]\nlisten_addr = ${address}\nlisten_port = ${on}\nunix_socket_dir =\npool_mode = transaction`,
          // Each transaction gets another connection, which shows up any reliance on a session.
          `server_round_robin = 1\nserver_login_retry = 1\nauth_type = ${method}\nauth_file = users.txt\n`,
        ]
        writeFileSync(join(folder, 'pgbouncer.ini'), lines.join('\n'))
        const command = [...enter, ...AS_USER, find('pgbouncer') ?? 'pgbouncer', 'pgbouncer.ini']
        bouncers.push(await startServer(command, folder, /process up/))
      })
      return (url) => Object.assign(new URL(url), { port: front }).href
    },
    [Symbol.asyncDispose]: dispose,
  }
}

async function createData(folder: string, method: string): Promise<void> {
  await runIn(folder, 'initdb', '-D data -U postgres -E UTF8 --locale C -N'.split(' '))
  const rules = [
    'local all all trust',
    `host all all all ${method}`,
    'local replication all trust',
    'host replication all all trust',
  ]
  writeFileSync(join(folder, 'data/pg_hba.conf'), `${rules.join('\n')}\n`)
}

/** The copy goes through the Unix socket, which every namespace reaches. The standby then streams over TCP. */
async function copyData(primary: Postgres, folder: string): Promise<void> {
  const source = ['-h', primary.folder, '-p', String(primary.port), '-U', 'postgres']
  await runIn(folder, 'pg_basebackup', [...source, ...'-D data -c fast -X fetch -N -R --no-manifest'.split(' ')])
  // This also drops what `configure` has set on the primary.
  const upstream = `host=${primary.address} port=${primary.port} user=postgres`
  writeFileSync(join(folder, 'data/postgresql.auto.conf'), `primary_conninfo = '${upstream}'\n`)
}

async function runIn(folder: string, program: string, args: readonly string[]): Promise<void> {
  const [command = '', ...rest] = [...AS_USER, postgresProgram(program), ...args]
  await promisify(execFile)(command, rest, { cwd: folder })
}
