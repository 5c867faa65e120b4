// The connections of one actor to PostgreSQL. `pg.Pool` would replace a connection whose statement still runs.
import { createHash } from 'node:crypto'
import { TLSSocket } from 'node:tls'
import { areaLog } from '../../../node/actor/log.ts'
import { Condition } from '../../../node/async/condition.ts'
import { Fifo } from '../../../node/async/fifo.ts'
import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import { startRealTimer } from '../../../node/scopes/clock.ts'
import { LoopTimer } from '../../../node/scopes/loop-timer.ts'
import { showStore } from '../store-url.ts'
import { StoreFailed } from '../store.ts'
import { type Connection, FIND_THE_WAIT } from './connection.ts'
import { Connector } from './connector.ts'
import { canBindChannel, loadPg } from './driver.ts'
import { explain, Fault, faultOf, isFromServer } from './errors.ts'
import { readSettings, type Settings } from './settings.ts'
import { statementCount } from './statement-count.ts'

/** Connections of one actor to PostgreSQL, including those that are being opened or closed. Queries of fields have as many again, and building an index takes one more. @limit Internal */
const POSTGRES_CONNECTIONS = 4
/** The wait for one of an actor's connections to PostgreSQL to become free. Calls are then repeated until their deadline. @limit Internal */
const POSTGRES_QUEUE_MS = 5_000
/** An unused connection is closed after this time. @limit Internal */
const IDLE_MS = 10_000
/** How long a connection to a server of second choice is reused. A new one then looks for the first. @limit Internal */
const SECOND_CHOICE_MS = 2_000
/** The wait at disposal for statements and sessions to end. Their sockets are then destroyed. @limit Internal */
const DISPOSAL_MS = 2_000

const LOOPBACK = /^(?:(?:::ffff:)?127\.|::1$|0\.0\.0\.0$)/i
/** The SQLSTATEs of a prepared statement that is missing, or exists already. The statement has not run. */
const WRONG_SESSION = /^(26000|42P05)$/

type Query = <Row>(text: string, values?: readonly unknown[]) => Promise<Row[]>

interface Reserved extends Disposable {
  readonly query: Query
  /** False behind a pooler. @throws StoreFailed */
  ownsSession(): Promise<boolean>
}

export interface Pool extends AsyncDisposable {
  /**
   * Runs an unnamed statement, which also works behind PgBouncer. A text without values may have several statements,
   * and gives the rows of the last. After a transient failure, the statement may or may not have committed.
   *
   * @throws StoreFailed whose `cause.code` is the SQLSTATE
   */
  readonly query: Query
  /** Like `query`, but plans the statement once for each connection that no pooler shares. Only for a fixed set of texts. */
  readonly prepared: Query
  /** Takes a connection for a transaction. Disposal closes it, which rolls back. */
  reserve(): Promise<Reserved>
  /** What is wrong with the newest connection, although it works. */
  warnings(): readonly string[]
}

/**
 * Connects at the first statement.
 *
 * @param queryMs replaces the URL's wait for an answer
 * @throws StoreFailed if `pg` is missing, or a parameter of the URL is refused
 */
export function openPool(url: string, from: readonly string[], queryMs?: number): Pool {
  const pg = loadPg(from)
  try {
    const ofUrl = readSettings(url, process.env, canBindChannel(pg))
    const settings = queryMs === undefined ? ofUrl : { ...ofUrl, queryMs }
    return new ConnectionPool(url, settings, (signal) => new Connector(pg, settings, signal))
  } catch (error) {
    throw error instanceof Fault ? explain(error, url) : error
  }
}

interface Pooled {
  /** The value of `performance.now()` from which the connection is not reused. */
  expires: number
  idleTimer?: NodeJS.Timeout
}

class ConnectionPool implements Pool {
  readonly #url: string
  readonly #settings: Settings
  readonly #connector: Connector
  readonly #disposed = new AbortController()
  /** Each connection until its session has ended on the server. */
  readonly #open = new Map<Connection, Pooled>()
  readonly #idle = new Set<Connection>()
  readonly #waiting = new Fifo<(connection: Connection | Promise<Connection>) => void>()
  readonly #slotFreed = new Condition()
  /** The names of prepared statements, by their texts. */
  readonly #names = new Map<string, string>()
  #mayPrepare = true
  #opening = 0
  #warning: string | undefined
  #hasWarned = false

  constructor(url: string, settings: Settings, newConnector: (signal: AbortSignal) => Connector) {
    this.#url = url
    this.#settings = settings
    this.#connector = newConnector(this.#disposed.signal)
  }

  readonly query: Query = (text, values) => this.#runOnAny(text, values)

  readonly prepared: Query = async <Row>(text: string, values?: readonly unknown[]) => {
    if (!this.#mayPrepare) return await this.query<Row>(text, values)
    try {
      return await this.#runOnAny<Row>(text, values, this.#nameOf(text))
    } catch (error) {
      const { cause } = error as { cause?: { code: string } }
      if (!WRONG_SESSION.test(cause?.code ?? '')) throw error
      // A proxy has passed for the server, and then changed or reset the session.
      areaLog('store').info(`the store ${showStore(this.#url)} loses prepared statements, so they are no longer used`)
      this.#mayPrepare = false
      return await this.query<Row>(text, values)
    }
  }

  async reserve(): Promise<Reserved> {
    const connection = await this.#take()
    return {
      query: async <Row>(text: string, values?: readonly unknown[]) => await this.#run<Row>(connection, text, values),
      ownsSession: async () =>
        await connection.ownsSession().catch((error: unknown) => Promise.reject(this.#explain(error))),
      [Symbol.dispose]: () => connection.end(),
    }
  }

  warnings(): readonly string[] {
    return this.#warning === undefined ? [] : [this.#warning]
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#disposed.abort()
    for (const serve of this.#waiting.clear()) serve(Promise.reject(this.#closedError()))
    for (const connection of this.#open.keys()) connection.end()
    const allEnded = this.#slotFreed.until(() => this.#slotsInUse === 0)
    await waitAtMost(DISPOSAL_MS, allEnded)
    for (const connection of this.#open.keys()) connection.destroy()
    await allEnded
  }

  get #slotsInUse(): number {
    return this.#open.size + this.#opening
  }

  /** A name means the same text in every process and release, so that no session can run the wrong statement. */
  #nameOf(text: string): string {
    if (!this.#names.has(text))
      this.#names.set(text, `greenroom_${createHash('sha256').update(text).digest('base64url')}`)
    return this.#names.get(text)!
  }

  async #runOnAny<Row>(text: string, values?: readonly unknown[], name?: string): Promise<Row[]> {
    statementCount.open += 1
    try {
      return await this.#runAndPutBack<Row>(await this.#take(), text, values, name)
    } finally {
      statementCount.open -= 1
    }
  }

  async #runAndPutBack<Row>(
    connection: Connection,
    text: string,
    values?: readonly unknown[],
    name?: string,
  ): Promise<Row[]> {
    try {
      const rows = await this.#run<Row>(connection, text, values, name)
      this.#putBack(connection)
      return rows
    } catch (error) {
      // The session may be in a failed transaction, or a cancel request may be on its way.
      connection.end()
      throw error
    }
  }

  async #run<Row>(connection: Connection, text: string, values?: readonly unknown[], name?: string): Promise<Row[]> {
    try {
      return await connection.query<Row>(text, values, name)
    } catch (error) {
      // The other connections lead to the same server. New ones find the one that has taken over.
      if (faultOf(error).isReadOnly || !isFromServer(error)) this.#stopReusing()
      throw this.#explain(error)
    }
  }

  async #take(): Promise<Connection> {
    if (this.#disposed.signal.aborted) throw this.#closedError()
    try {
      return await ((this.#waiting.size === 0 ? this.#claim() : undefined) ?? this.#waitInLine())
    } catch (error) {
      throw this.#explain(error)
    }
  }

  /** Takes an idle connection, or a free slot for a new one. */
  #claim(): Connection | Promise<Connection> | undefined {
    // The one that was used last, so that the others can time out.
    const connection = [...this.#idle].findLast((one) => !one.isEnding)
    if (connection === undefined) return this.#slotsInUse < POSTGRES_CONNECTIONS ? this.#connect() : undefined
    this.#idle.delete(connection)
    clearTimeout(this.#open.get(connection)!.idleTimer)
    connection.socket.ref()
    return connection
  }

  #waitInLine(): Promise<Connection> {
    const { promise, resolve, reject } = Promise.withResolvers<Connection>()
    const serve = (connection: Connection | Promise<Connection>): void => {
      timer.stop()
      resolve(connection)
    }
    const timer = new LoopTimer(POSTGRES_QUEUE_MS, () => {
      this.#waiting.remove(serve)
      const why = `all ${POSTGRES_CONNECTIONS} connections were busy for ${POSTGRES_QUEUE_MS} ms`
      reject(new Fault(why, FIND_THE_WAIT, { isTransient: true }))
    })
    this.#waiting.push(serve)
    return promise
  }

  #serveWaiting(): void {
    while (this.#waiting.size > 0) {
      const connection = this.#claim()
      if (connection === undefined) return
      this.#waiting.shift()!(connection)
    }
  }

  async #connect(): Promise<Connection> {
    this.#opening += 1
    try {
      const { connection, isSecondChoice } = await this.#connector.connect()
      this.#open.set(connection, { expires: isSecondChoice ? performance.now() + SECOND_CHOICE_MS : Infinity })
      void connection.ended.then(() => this.#forget(connection))
      if (this.#disposed.signal.aborted) connection.end()
      this.#checkEncryption(connection)
      return connection
    } finally {
      this.#opening -= 1
      this.#onSlotFreed()
    }
  }

  #putBack(connection: Connection): void {
    const pooled = this.#open.get(connection)
    if (pooled === undefined || performance.now() >= pooled.expires) return connection.end()
    const idleMs = Math.min(IDLE_MS, pooled.expires - performance.now())
    // An idle connection does not keep the program running.
    pooled.idleTimer = startRealTimer(idleMs, () => connection.end()).unref()
    connection.socket.unref()
    this.#idle.add(connection)
    this.#serveWaiting()
  }

  #stopReusing(): void {
    for (const pooled of this.#open.values()) pooled.expires = 0
    for (const connection of this.#idle) connection.end()
  }

  #forget(connection: Connection): void {
    clearTimeout(this.#open.get(connection)?.idleTimer)
    this.#open.delete(connection)
    this.#idle.delete(connection)
    this.#onSlotFreed()
  }

  #onSlotFreed(): void {
    this.#slotFreed.notify()
    this.#serveWaiting()
  }

  #checkEncryption({ socket, endpoint: { name, address } }: Connection): void {
    const isExposed = !(socket instanceof TLSSocket) && address !== undefined && !LOOPBACK.test(address)
    this.#warning =
      isExposed && this.#settings.tls.mode !== 'disable'
        ? `the store ${showStore(this.#url)} is reached without TLS, so keys and states travel to ${name} as plain text: set ssl = on in postgresql.conf and sslmode=verify-full in the URL, or accept this with sslmode=disable`
        : undefined
    if (this.#warning === undefined || this.#hasWarned) return
    this.#hasWarned = true
    areaLog('store').warn(this.#warning)
  }

  #explain(error: unknown): StoreFailed {
    return this.#disposed.signal.aborted ? this.#closedError() : explain(error, this.#url)
  }

  #closedError(): StoreFailed {
    return new StoreFailed(`the store ${showStore(this.#url)} is closed`)
  }
}
