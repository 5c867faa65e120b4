// Makes connections as libpq does: it tries each address of each host, with and without TLS, until a server fits.
import { lookup } from 'node:dns/promises'
import { existsSync } from 'node:fs'
import { TLSSocket } from 'node:tls'
import type Pg from 'pg'
import { shuffled } from '../../../node/async/shuffled.ts'
import { withLoopTimeout } from '../../../node/scopes/loop-timer.ts'
import { Connection } from './connection.ts'
import { newClient } from './driver.ts'
import { CORRECT_LOGIN, Fault, faultOf, isFromServer, joinFaults, readOnlyFault } from './errors.ts'
import { Login } from './login.ts'
import type { Host, Settings, Target } from './settings.ts'
import { unlessAborted } from '../../../node/scopes/on-abort.ts'
import { type Encryption, type Endpoint, NO_TLS, openSocket, socketPath } from './socket.ts'
import { allowsPlainText, handshakeFault, type SslMode } from './tls.ts'

/** Where builds of libpq look for the Unix socket. */
const SOCKET_FOLDERS = ['/var/run/postgresql', '/run/postgresql', '/tmp']

const LOOPBACK = /^(?:(?:::ffff:)?127\.|::1$|0\.0\.0\.0$)/i

/** Asks for the server's role. It also turns warnings on, because only a warning tells of a cancelled commit. */
const FIRST_STATEMENT = `select pg_is_in_recovery()::text standby, current_setting('transaction_read_only') read_only,
  case when current_setting('client_min_messages') = 'error' then set_config('client_min_messages', 'warning', false) end`

interface Reached {
  readonly connection: Connection
  readonly isStandby: boolean
  readonly isReadOnly: boolean
}

export interface Chosen {
  readonly connection: Connection
  /** Whether another server that is preferred may come back. */
  readonly isSecondChoice: boolean
}

export class Connector {
  readonly #pg: typeof Pg
  readonly #settings: Settings
  readonly #signal: AbortSignal
  /** The server that fitted last. It is tried first, so that a host that is down does not delay each connection. */
  #last: { readonly host: Host; readonly address: string | undefined } | undefined

  /** @param signal ends all attempts */
  constructor(pg: typeof Pg, settings: Settings, signal: AbortSignal) {
    this.#pg = pg
    this.#settings = settings
    this.#signal = signal
  }

  /** @throws Fault */
  async connect(): Promise<Chosen> {
    const { target, hosts } = this.#settings
    const unfit: Endpoint[] = []
    const faults: Fault[] = []
    for (const host of this.#hostsInOrder()) {
      const outcome = await this.#tryHost(host, unfit)
      if (outcome instanceof Connection) return { connection: outcome, isSecondChoice: false }
      faults.push(hosts.length === 1 ? outcome : naming(host, outcome))
    }
    if (unfit.length > 0 && (target === undefined || target === 'prefer-standby'))
      return { connection: (await this.#reach(unfit[0]!)).connection, isSecondChoice: true }
    // A host that is down may come back, whatever is wrong with the others.
    throw joinFaults(faults, faults.some(isTransient))
  }

  #hostsInOrder(): Host[] {
    const { hosts, target, shufflesHosts } = this.#settings
    if (shufflesHosts) return shuffled(hosts)
    return target === 'any' ? [...hosts] : withFirst(hosts, (host) => host === this.#last?.host)
  }

  /** @param unfit receives the servers that work, but have the wrong role */
  async #tryHost(host: Host, unfit: Endpoint[]): Promise<Connection | Fault> {
    const endpoints = await this.#endpointsOf(host).catch(faultOf)
    if (endpoints instanceof Fault) return endpoints
    const hasChoice = this.#settings.hosts.length > 1 || (host.name !== '' && endpoints.length > 1)
    const target = this.#settings.target ?? (hasChoice ? 'read-write' : 'any')
    const faults: Fault[] = []
    for (const endpoint of endpoints) {
      const reached = await this.#reach(endpoint).catch(faultOf)
      if (reached instanceof Fault) {
        faults.push(reached)
        continue
      }
      const wrongRole = checkRole(reached, target)
      if (wrongRole === undefined) {
        this.#last = { host, address: endpoint.address }
        return reached.connection
      }
      reached.connection.end()
      await reached.connection.ended
      unfit.push(endpoint)
      faults.push(wrongRole)
    }
    // Servers often listen on only one of their addresses, so a refusal at another says nothing.
    return joinFaults(faults, faults.every(isTransient))
  }

  async #endpointsOf({ name, address, port }: Host): Promise<Endpoint[]> {
    if (name === '') return await this.#localEndpoints(port)
    if (address !== undefined || /^[/@]/.test(name)) return [{ name, address, port }]
    const found = await this.#bounded(async (signal) => await unlessAborted(lookup(name, { all: true }), signal))
    const endpoints = [...new Set(found.map((one) => one.address))].map((one) => ({ name, address: one, port }))
    if (this.#settings.shufflesHosts) return shuffled(endpoints)
    return withFirst(endpoints, (endpoint) => endpoint.address === this.#last?.address)
  }

  /** Without a host, node-postgres takes localhost and libpq takes the Unix socket. This tries both. */
  async #localEndpoints(port: number): Promise<Endpoint[]> {
    const sockets = SOCKET_FOLDERS.map((name) => ({ name, address: undefined, port }))
    const socket = sockets.find((endpoint) => existsSync(socketPath(endpoint)))
    const overTcp = await this.#endpointsOf({ name: 'localhost', address: undefined, port })
    return socket === undefined ? overTcp : [...overTcp, socket]
  }

  /** Logs in at one address. If the server refuses the first way that `sslmode` allows, this tries the other. */
  async #reach(endpoint: Endpoint): Promise<Reached> {
    const mode = modeAt(endpoint, this.#settings)
    const encryption = mode === 'prefer' ? 'offer' : allowsPlainText(mode) ? 'none' : 'demand'
    let hasTls = false
    const first = await this.#attempt(endpoint, encryption, () => {
      hasTls = true
    }).catch(faultOf)
    if (!(first instanceof Fault)) return first
    const hasOtherWay = mode === 'allow' || (mode === 'prefer' && hasTls)
    if (!hasOtherWay || !mayDependOnTls(first)) throw first
    const second = await this.#attempt(endpoint, mode === 'allow' ? 'demand' : 'none').catch(faultOf)
    if (!(second instanceof Fault)) return second
    throw second.code === NO_TLS ? first : joinFaults([first, second], first.isTransient || second.isTransient)
  }

  async #attempt(endpoint: Endpoint, encryption: Encryption, onTls?: () => void): Promise<Reached> {
    const settings = this.#settings
    return await this.#bounded(async (signal) => {
      const socket = await openSocket(endpoint, encryption, { settings, signal, onTls })
      const login = new Login(settings.login, namesOf(endpoint), endpoint.port, socket instanceof TLSSocket)
      const client = newClient(this.#pg, socket, settings.session, login)
      const connection = new Connection(client, socket, endpoint, settings)
      try {
        await unlessAborted<unknown>(client.connect(), signal)
        login.checkCompleted()
        return await unlessAborted(askRole(connection), signal)
      } catch (error) {
        connection.destroy()
        await connection.ended
        throw loginFault(error, settings)
      }
    })
  }

  async #bounded<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const { connectMs } = this.#settings
    return await withLoopTimeout(connectMs, work, { signal: this.#signal }).catch((error: unknown) => {
      if (!(error instanceof DOMException && error.name === 'TimeoutError')) throw error
      throw Object.assign(new Error(`no connection within ${connectMs} ms`), { code: 'ETIMEDOUT' })
    })
  }
}

/** Unlike libpq, this sends no password or state to another machine as plain text unless the user has allowed it. */
function modeAt({ address }: Endpoint, { tls }: Settings): SslMode {
  if (address === undefined) return 'disable'
  return tls.mode ?? (LOOPBACK.test(address) ? 'prefer' : 'require')
}

async function askRole(connection: Connection): Promise<Reached> {
  const [row] = await connection.query<{ standby: string; read_only: string }>(FIRST_STATEMENT)
  return { connection, isStandby: row?.standby === 'true', isReadOnly: row?.read_only === 'on' }
}

function checkRole({ isStandby, isReadOnly }: Reached, target: Target): Fault | undefined {
  if (target === 'any') return undefined
  if (target === 'read-write') return isReadOnly ? readOnlyFault('the server is read-only') : undefined
  if (target === 'primary') return isStandby ? readOnlyFault('the server is a standby') : undefined
  if (target === 'read-only' ? isReadOnly : isStandby) return undefined
  const why = target === 'read-only' ? 'the server accepts writes' : 'the server is no standby'
  return new Fault(why, 'correct target_session_attrs in the URL', { isTransient: true })
}

/** Whether the other way could work. A wrong password is never sent again, since that might be in plain text. */
function mayDependOnTls({ code, message }: Fault): boolean {
  // pg_hba.conf has no line for this way, or PgBouncer demands TLS. It has one code for all, so only its text tells.
  if (code === '28000' || (code === '08P01' && /SSL|TLS|login rejected/.test(message))) return true
  const isSqlState = /^(?:\d.|XX)[\dA-Z]{3}$/.test(code)
  return !isSqlState && code !== 'ETIMEDOUT'
}

/** `pg` raises plain errors if SCRAM fails. With TLS 1.3, a server refuses a client's certificate after the handshake. */
function loginFault(error: unknown, { tls }: Settings): unknown {
  if (error instanceof Fault || isFromServer(error)) return error
  const { code, message } = error as NodeJS.ErrnoException
  // They have no code, so only their text tells.
  if (message.startsWith('SASL')) return new Fault(message, CORRECT_LOGIN)
  return String(code).startsWith('ERR_SSL') ? handshakeFault(error, tls) : error
}

/** In the password file, `localhost` also stands for the default Unix socket. */
function namesOf({ name }: Endpoint): string[] {
  return SOCKET_FOLDERS.includes(name) ? [name, 'localhost'] : [name]
}

function naming({ name, port }: Host, fault: Fault): Fault {
  return new Fault(`${name || 'localhost'} port ${port}: ${fault.message}`, fault.cure, fault)
}

function isTransient(fault: Fault): boolean {
  return fault.isTransient
}

function withFirst<T>(items: readonly T[], isFirst: (item: T) => boolean): T[] {
  return [...items.filter(isFirst), ...items.filter((item) => !isFirst(item))]
}
