// Gathers the parameters of a connection from the URL, a service file and the environment, in libpq's order.
import { existsSync, readFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { Fault } from './errors.ts'
import { parsePostgresUrl, type PostgresUrl } from './url.ts'

export type Environment = Readonly<Record<string, string | undefined>>

/** The parameters that take effect, each with its environment variable if it has one. */
const HONOURED = {
  host: 'PGHOST',
  hostaddr: 'PGHOSTADDR',
  port: 'PGPORT',
  dbname: 'PGDATABASE',
  user: 'PGUSER',
  password: 'PGPASSWORD',
  passfile: 'PGPASSFILE',
  service: 'PGSERVICE',
  require_auth: 'PGREQUIREAUTH',
  channel_binding: 'PGCHANNELBINDING',
  connect_timeout: 'PGCONNECT_TIMEOUT',
  target_session_attrs: 'PGTARGETSESSIONATTRS',
  load_balance_hosts: 'PGLOADBALANCEHOSTS',
  options: 'PGOPTIONS',
  application_name: 'PGAPPNAME',
  fallback_application_name: '',
  keepalives: '',
  keepalives_idle: '',
  sslmode: 'PGSSLMODE',
  requiressl: 'PGREQUIRESSL',
  sslnegotiation: 'PGSSLNEGOTIATION',
  sslrootcert: 'PGSSLROOTCERT',
  sslcrl: 'PGSSLCRL',
  sslcrldir: 'PGSSLCRLDIR',
  sslcert: 'PGSSLCERT',
  sslkey: 'PGSSLKEY',
  sslpassword: '',
  sslcertmode: 'PGSSLCERTMODE',
  sslsni: 'PGSSLSNI',
  ssl_min_protocol_version: 'PGSSLMINPROTOCOLVERSION',
  ssl_max_protocol_version: 'PGSSLMAXPROTOCOLVERSION',
  // Of node-postgres.
  ssl: '',
  query_timeout: '',
  statement_timeout: '',
  lock_timeout: '',
  idle_in_transaction_session_timeout: '',
  // Of Prisma.
  sslaccept: '',
  connection_limit: '',
  // Of greenroom. The store reads it.
  schema: '',
} as const

export type ParameterName = keyof typeof HONOURED

/** Parameters that change neither where the data is nor how it is protected. Programs often share one URL. */
const HARMLESS = new Set(
  [
    'client_encoding keepalives_interval keepalives_count tcp_user_timeout sslcompression',
    'krbsrvname gsslib gssdelegation max_protocol_version',
    'uselibpqcompat max min idleTimeoutMillis connectionTimeoutMillis keepAlive',
    'pgbouncer pool_timeout socket_timeout statement_cache_size',
    'max_connection_lifetime max_idle_connection_lifetime',
    'supa workaround pool pool_mode prepare prepared_statements prepareThreshold idle_timeout max_lifetime',
    'pool_max_conns pool_min_conns pool_max_conn_lifetime pool_max_conn_idle_time pool_health_check_period',
    'default_query_exec_mode statement_cache_capacity binary_parameters',
    'charset encoding serverVersion timezone TimeZone',
  ].flatMap((line) => line.split(' ')),
)

/** Parameters that are harmless only with some values. */
const HARMLESS_VALUES = new Map([
  ['gssencmode', /^(disable|prefer)$/],
  ['replication', /^(0|false|off|no)$/],
  ['min_protocol_version', /^3\.0$/],
])

/** Other clients' names for our parameters. */
const OTHER_NAMES = new Map([
  ['search_path', 'schema'],
  ['currentschema', 'schema'],
  ['database', 'dbname'],
  ['db', 'dbname'],
  ['username', 'user'],
  ['sslca', 'sslrootcert'],
  ['sslidentity', 'sslcert'],
])

/** These would send a URL that names its server to another one, so they count only if it names none. */
const REDIRECTING: ReadonlySet<string> = new Set(['service', 'hostaddr'])

export class Parameters {
  readonly #env: Environment
  /** Those of the URL and of its service. */
  readonly #given: Map<string, string>
  readonly #namesServer: boolean

  /** @throws Fault if the URL is malformed, or has a parameter that would be ignored */
  constructor(url: string, env: Environment) {
    const parsed = parsePostgresUrl(url)
    if (parsed === undefined) throw new Fault('its URL is malformed', 'percent-encode special characters in the URL')
    this.#env = env
    this.#given = readUrl(parsed)
    this.#namesServer = this.#given.has('host') || this.#given.has('hostaddr')
    const service = this.get('service')
    if (service !== undefined) this.#given = new Map([...readService(service, env), ...this.#given])
  }

  /** An empty value counts as absent. One in a service also hides the variable, as in libpq. */
  get(name: ParameterName): string | undefined {
    const isHidden = HONOURED[name] === '' || (this.#namesServer && REDIRECTING.has(name))
    return (this.#given.get(name) ?? (isHidden ? undefined : this.#env[HONOURED[name]])) || undefined
  }

  /** Whether the URL or its service has the parameter. */
  isGiven(name: ParameterName): boolean {
    return Boolean(this.#given.get(name))
  }

  /** @throws Fault */
  oneOf<const Word extends string>(name: ParameterName, words: readonly Word[]): Word | undefined {
    const value = this.get(name)
    if (value === undefined || words.includes(value as Word)) return value as Word | undefined
    throw this.invalid(name, `use one of ${words.join(', ')}`)
  }

  /** @throws Fault */
  integer(name: ParameterName): number | undefined {
    const value = this.get(name)
    if (value === undefined) return undefined
    if (!/^\s*-?\d{1,9}\s*$/.test(value)) throw this.invalid(name, 'use a whole number without a unit')
    return Number(value)
  }

  /** The value is not shown, because a password may have slipped into it. */
  invalid(name: ParameterName, cure: string): Fault {
    return new Fault(`${this.isGiven(name) ? name : HONOURED[name]} is invalid`, cure)
  }
}

/** The path of one of libpq's files for this user, such as `root.crt`. */
export function userFile(env: Environment, onUnix: string, onWindows: string): string {
  if (process.platform === 'win32') return join(env['APPDATA'] ?? '', 'postgresql', onWindows)
  return join(env['HOME'] || homeOfUser(), onUnix)
}

function homeOfUser(): string {
  try {
    return homedir()
  } catch {
    // A container's user may have no home, and then has none of these files.
    return '/nonexistent'
  }
}

function readUrl({ parts, parameters }: PostgresUrl): Map<string, string> {
  const given = new Map(parts)
  let followsPassword = false
  for (const [name, value] of parameters) {
    if (!isAccepted(name, value ?? '')) throw refusal(name, value, followsPassword)
    if (value) given.set(name, value)
    followsPassword ||= name.endsWith('password')
  }
  // libpq takes the parameter and node-postgres takes the path, so either choice could open an empty store.
  if (parts.has('dbname') && parts.get('dbname') !== given.get('dbname'))
    throw new Fault('its URL names two databases', 'remove either dbname or the path')
  return given
}

function isAccepted(name: string, value: string): boolean {
  return Object.hasOwn(HONOURED, name) || HARMLESS.has(name) || HARMLESS_VALUES.get(name)?.test(value) === true
}

function refusal(name: string, value: string | undefined, followsPassword: boolean): Fault {
  if (followsPassword)
    return new Fault('a parameter after the password is not supported', 'remove it, or write & in a password as %26')
  if (value === undefined || !/^[a-z_.-]{1,40}$/i.test(name))
    return new Fault('a parameter of its URL is malformed', 'write each one as NAME=VALUE')
  const meant = OTHER_NAMES.get(name.toLowerCase()) ?? Object.keys(HONOURED).find((one) => bare(one) === bare(name))
  const cure = meant === undefined ? 'correct its name, or remove it from the URL' : `remove it, or use ${meant}`
  return new Fault(`the parameter ${name} is not supported, and would be ignored`, cure)
}

function bare(name: string): string {
  return name.toLowerCase().replaceAll(/[_-]/g, '')
}

/** Reads one section of the user's service file, or else of the system's. */
function readService(service: string, env: Environment): Map<string, string> {
  const named = env['PGSERVICEFILE'] || undefined
  const files = [
    named ?? userFile(env, '.pg_service.conf', '.pg_service.conf'),
    join(env['PGSYSCONFDIR'] || '/etc/postgresql-common', 'pg_service.conf'),
  ]
  for (const file of files) {
    const text = readIfPresent(file)
    // The next file may define the same service as another database.
    if (text === undefined && (file === named || existsSync(file)))
      throw new Fault(`its service file ${file} cannot be read`, 'correct its path or its permissions')
    const parameters = parseService(text ?? '', service, file)
    if (parameters === undefined) continue
    const refused = [...parameters].find(([name, value]) => name === 'schema' || !isAccepted(name, value))
    if (refused === undefined) return parameters
    throw new Fault(`the parameter ${refused[0]} in ${file} is not supported, and would be ignored`, 'remove it')
  }
  throw new Fault(`its service is not defined in ${files.join(' or ')}`, 'define it, or correct service or PGSERVICE')
}

/** Reads an optional file. As in libpq, one that cannot be read counts as absent. */
export function readIfPresent(file: string): string | undefined {
  try {
    return readFileSync(file, 'utf8')
  } catch {
    // The caller says what is missing, if it needs the file.
    return undefined
  }
}

/**
 * The parameters of one service, or undefined if the file lacks it. The first line with a name counts.
 * These are libpq's rules, so that a replica reaches the database that psql does.
 *
 * @throws Fault if the section has a line that psql refuses
 */
function parseService(text: string, service: string, file: string): Map<string, string> | undefined {
  const lines = text.split('\n').map((line) => line.trim())
  const start = lines.findIndex((line) => line.startsWith(`[${service}]`))
  if (start === -1) return undefined
  const parameters = new Map<string, string>()
  for (const [index, line] of lines.entries().drop(start + 1)) {
    if (line.startsWith('[')) break
    if (line === '' || line.startsWith('#')) continue
    const [, name, value] = /^(\w+)=(.*)$/s.exec(line) ?? []
    // The line is not shown, because it may have a password.
    if (name === undefined || name === 'service')
      throw new Fault(
        `line ${index + 1} of ${file} is not valid`,
        'write NAME=VALUE with no space before the =, and name no other service',
      )
    parameters.getOrInsert(name, value!)
  }
  return parameters
}
