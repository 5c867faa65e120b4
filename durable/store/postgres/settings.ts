// What the parameters of a PostgreSQL URL mean. docs/reference/postgres-urls.md lists them.
import { isIP } from 'node:net'
import { userInfo } from 'node:os'
import type Pg from 'pg'
import { Fault } from './errors.ts'
import { type LoginSettings, readLoginSettings } from './login.ts'
import { type Environment, Parameters } from './parameters.ts'
import { readTlsSettings, type TlsSettings } from './tls.ts'

/** The wait for a connection to one address of PostgreSQL, unless the URL has `connect_timeout`. @limit Entities */
const POSTGRES_CONNECT_MS = 5_000
/** The wait for an answer of PostgreSQL, unless the URL has `query_timeout`. The statement is then cancelled, and calls are repeated until their deadline. @limit Entities */
const POSTGRES_QUERY_MS = 10_000
/** One actor's connections to PostgreSQL, unless the URL has `connection_limit`. Further statements wait. @limit Entities */
const POSTGRES_CONNECTION_LIMIT = 9

const DEFAULT_PORT = 5432
const TARGETS = ['any', 'read-write', 'read-only', 'primary', 'standby', 'prefer-standby'] as const

export type Target = (typeof TARGETS)[number]

export interface Host {
  /** A name, an IP address, or the folder of a Unix socket. It is empty for the server on this machine. */
  readonly name: string
  /** The IP address that `hostaddr` gives. */
  readonly address: string | undefined
  readonly port: number
}

export interface Settings {
  readonly hosts: readonly Host[]
  /** Undefined prefers a server that accepts writes. */
  readonly target: Target | undefined
  readonly shufflesHosts: boolean
  readonly connectMs: number
  readonly queryMs: number
  readonly connectionLimit: number
  /** The silence before the first TCP keep-alive. 0 is the system's default, and undefined sends none. */
  readonly keepAliveMs: number | undefined
  readonly tls: TlsSettings
  readonly login: LoginSettings
  /** What `pg` tells the server at the start of a session. */
  readonly session: Pg.ClientConfig
}

/**
 * @param canBind whether the installed `pg` supports channel binding
 * @throws Fault
 */
export function readSettings(url: string, env: Environment, canBind: boolean): Settings {
  const parameters = new Parameters(url, env)
  const user = parameters.get('user') ?? systemUser(env)
  const database = parameters.get('dbname') ?? user
  const login = readLoginSettings(parameters, env, { user, database, canBind })
  const keepAliveMs = Math.max(0, parameters.integer('keepalives_idle') ?? 0) * 1_000
  return {
    hosts: readHosts(parameters),
    target: parameters.oneOf('target_session_attrs', TARGETS),
    shufflesHosts: parameters.oneOf('load_balance_hosts', ['disable', 'random']) === 'random',
    connectMs: positive((parameters.integer('connect_timeout') ?? 0) * 1_000) ?? POSTGRES_CONNECT_MS,
    queryMs: positive(parameters.integer('query_timeout')) ?? POSTGRES_QUERY_MS,
    connectionLimit: positive(parameters.integer('connection_limit')) ?? POSTGRES_CONNECTION_LIMIT,
    keepAliveMs: parameters.integer('keepalives') === 0 ? undefined : keepAliveMs,
    tls: readTlsSettings(parameters, env, canBind),
    login,
    session: {
      user,
      database,
      options: parameters.get('options'),
      application_name: parameters.get('application_name'),
      fallback_application_name: parameters.get('fallback_application_name') ?? 'greenroom',
      ...readServerTimeouts(parameters),
    },
  }
}

function readHosts(parameters: Parameters): Host[] {
  const [names = [], addresses = [], ports = []] = (['host', 'hostaddr', 'port'] as const).map((name) =>
    parameters.get(name)?.split(','),
  )
  const count = Math.max(names.length, addresses.length, 1)
  if (addresses.some((address) => address !== '' && isIP(address) === 0))
    throw parameters.invalid('hostaddr', 'use IP addresses, and put names in host')
  if (names.length > 0 && addresses.length > 0 && names.length !== addresses.length)
    throw parameters.invalid('hostaddr', 'give one address for each host')
  if (ports.length > 1 && ports.length !== count)
    throw parameters.invalid('port', 'give one port for all hosts, or one for each')
  return Array.from({ length: count }, (_, index) => {
    const address = addresses[index] || undefined
    const port = Number(ports[ports.length === 1 ? 0 : index] || DEFAULT_PORT)
    if (!Number.isInteger(port) || port < 1 || port > 65_535)
      throw parameters.invalid('port', 'use a number from 1 to 65535')
    return { name: names[index] || (address ?? ''), address, port }
  })
}

/** The timeouts stay text, because `pg` would drop the number 0, which turns off a limit that the role has. */
function readServerTimeouts(parameters: Parameters): Record<string, string> {
  const names = ['statement_timeout', 'lock_timeout', 'idle_in_transaction_session_timeout'] as const
  const given = names.filter((name) => parameters.isGiven(name))
  return Object.fromEntries(given.map((name) => [name, String(parameters.integer(name))]))
}

/** To libpq, 0 means no limit. Here every wait has one, so 0 means the default. */
function positive(ms: number | undefined): number | undefined {
  return ms !== undefined && ms > 0 ? ms : undefined
}

function systemUser(env: Environment): string {
  try {
    return env[process.platform === 'win32' ? 'USERNAME' : 'USER'] || userInfo().username
  } catch {
    // A container's user may have no name.
    throw new Fault('its URL names no user', 'add one, as in postgres://USER@HOST/DATABASE')
  }
}
