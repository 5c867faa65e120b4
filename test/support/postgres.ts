// PostgreSQL and PgBouncer of a test's own, in a temporary folder.
import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { chownSync, existsSync, globSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { promisify } from 'node:util'
import pg from 'pg'
import { eventually } from './eventually.ts'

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
  /** Default: true. */
  readonly fsync?: boolean
  /** More settings of postgresql.conf. */
  readonly settings?: Readonly<Record<string, string | number>>
}

export interface Postgres extends AsyncDisposable {
  /** An empty database, which the ordinary user `greenroom` owns. */
  readonly url: string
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
  const { password, address = '127.0.0.1', namespace = [], fsync = true } = options
  const enter = typeof namespace === 'string' ? ['ip', 'netns', 'exec', namespace] : namespace
  const method = password === undefined ? 'trust' : 'scram-sha-256'
  const initdb = [...AS_USER, postgresProgram('initdb'), ...'-D data -U postgres -E UTF8 --locale C -N'.split(' ')]
  const folder = mkdtempSync(join(tmpdir(), 'greenroom-postgres-'))
  const settings = Object.entries({
    listen_addresses: address,
    unix_socket_directories: folder,
    dynamic_shared_memory_type: 'mmap',
    fsync,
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
  const urlOf = (database: string): string =>
    `postgres://greenroom${password === undefined ? '' : `:${encodeURIComponent(password)}`}@${address}:${port}/${database}`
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
    await promisify(execFile)(initdb[0]!, initdb.slice(1), { cwd: folder })
    writeFileSync(join(folder, 'data/pg_hba.conf'), `local all all trust\nhost all all all ${method}\n`)
    port = await onFreePort(launch)
    const secret = password === undefined ? '' : `password ${pg.escapeLiteral(password)}`
    await sql(`create user greenroom ${secret}`, urlOf('postgres'))
    await create('greenroom')
  } catch (error) {
    await dispose()
    throw error
  }

  return {
    url: urlOf('greenroom'),
    newDatabase: async (how) => await create(`greenroom_${++databases}`, how),
    connect,
    sql,
    crash: async () => await end(server, 'SIGQUIT'),
    start: async () => await launch(port),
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

/** Draws ports below those of outgoing connections, so that none takes the port of a server that is down. */
async function onFreePort(listen: (port: number) => Promise<void>): Promise<number> {
  for (let attempts = 1; ; attempts++) {
    const port = randomInt(20_000, 32_000)
    try {
      await listen(port)
      return port
    } catch (error) {
      if (attempts === 5 || !String(error).includes('already in use')) throw error
    }
  }
}

async function startServer([command = '', ...args]: string[], cwd: string, ready: RegExp): Promise<ChildProcess> {
  const child = spawn(command, args, { cwd, stdio: ['ignore', 'ignore', 'pipe'] })
  let log = ''
  let hasEnded = false
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    log = (log + text).slice(-10_000)
  })
  child
    .on('error', (error) => {
      log += error.message
    })
    .on('close', () => {
      hasEnded = true
    })
  try {
    await eventually('the server is ready', () => hasEnded || ready.test(log), 30_000)
    if (hasEnded) throw new Error(`the server has ended: ${log}`)
    return child
  } catch (error) {
    await end(child, 'SIGQUIT')
    throw error
  }
}

async function end(child: ChildProcess | undefined, signal: NodeJS.Signals): Promise<void> {
  if (child === undefined || child.exitCode !== null || child.signalCode !== null) return
  const closed = once(child, 'close')
  child.kill(signal)
  signalAll(child, 'SIGCONT')
  await closed
}

/** Signals a server and its children, which have process groups of their own. */
function signalAll(server: ChildProcess, signal: NodeJS.Signals): void {
  if (!server.kill(signal)) return
  const children = spawnSync('pgrep', ['-P', String(server.pid)], { encoding: 'utf8' }).stdout.match(/\d+/g) ?? []
  for (const pid of children) {
    try {
      process.kill(Number(pid), signal)
    } catch {
      // It has just ended.
    }
  }
}
