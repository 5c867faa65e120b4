// The connections of one actor to PostgreSQL. `pg.Pool` would replace a connection whose statement still runs.
import { hash } from 'node:crypto'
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
import { explain, Fault, faultOf, isFromServer, TOO_MANY_CONNECTIONS } from './errors.ts'
import { readSettings, type Settings } from './settings.ts'
import { statementCount } from './statement-count.ts'

/** The statements that one actor runs at a time in PostgreSQL, and likewise its queries of fields. Building an index is one more. @limit Internal */
const POSTGRES_CONNECTIONS = 4
/** The wait for one of an actor's connections to PostgreSQL to become free. Calls are then repeated until their deadline. @limit Internal */
const POSTGRES_QUEUE_MS = 5_000
/** An unused connection is closed after this time. @limit Internal */
const IDLE_MS = 10_000
/** How long a connection to a server of second choice is reused. A new one then looks for the first. @limit Internal */
const SECOND_CHOICE_MS = 2_000
/** The wait at disposal for statements and sessions to end. Their sockets are then destroyed. @limit Internal */
const DISPOSAL_MS = 2_000

/** The SQLSTATEs of a prepared statement that is missing, or exists already. The statement has not run. */
const WRONG_SESSION = /^(26000|42P05)$/

type Query = <Row>(text: string, values?: readonly unknown[]) => Promise<Row[]>

interface Reserved extends Disposable {
  readonly query: Query
  /** False behind a pooler. @throws StoreFailed */
  ownsSession(): Promise<boolean>
}

export interface Statements {
  /**
   * Runs an unnamed statement, which also works behind PgBouncer. A text without values may have several statements,
   * and gives the rows of the last. After a transient failure, the statement may or may not have committed.
   *
   * @throws StoreFailed whose `cause.code` is the SQLSTATE
   */
  readonly query: Query
  /** Like `query`, but plans the statement once for each connection that no pooler shares. Only for a fixed set of texts. */
  readonly prepared: Query
}

export interface Pool extends Statements, AsyncDisposable {
  /** For queries, which may be slow. They leave a connection to the other statements, unless there is only one. */
  readonly readers: Statements
  /** Takes a connection for a transaction. Disposal closes it, which rolls back. @param queryMs replaces the URL's wait for an answer */
  reserve(queryMs?: number): Promise<Reserved>
}

/**
 * Connects at the first statement.
 *
 * @throws StoreFailed if `pg` is missing, or a parameter of the URL is refused
 */
export function openPool(url: string, from: readonly string[]): Pool {
  const pg = loadPg(from)
  try {
    const settings = readSettings(url, process.env, canBindChannel(pg))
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

/** A connection that is open, or being opened. */
interface Claim {
  readonly taken: Connection | Promise<Connection>
}

/** The statements of one sort, which share a limit. */
class StatementQueue {
  readonly waiting = new Fifo<(claim: Claim | Promise<Claim>) => void>()
  /** The number of statements that have a connection, or are opening one. */
  running = 0
}

class ConnectionPool implements Pool {
  readonly #url: string
  readonly #settings: Settings
  readonly #connector: Connector
  readonly #disposed = new AbortController()
  /** Each connection until its session has ended on the server. */
  readonly #open = new Map<Connection, Pooled>()
  readonly #idle = new Set<Connection>()
  readonly #queues = { main: new StatementQueue(), readers: new StatementQueue(), reserved: new StatementQueue() }
  readonly #turns = new Set(Object.values(this.#queues))
  readonly #slotFreed = new Condition()
  /** The names of prepared statements, by their texts. */
  readonly #names = new Map<string, string>()
  #mayPrepare = true
  #opening = 0
  /** Set if a new connection has failed while others worked. Until this time, by `performance.now()`, the pool does not grow. */
  #refusedUntil: number | undefined

  constructor(url: string, settings: Settings, newConnector: (signal: AbortSignal) => Connector) {
    this.#url = url
    this.#settings = settings
    this.#connector = newConnector(this.#disposed.signal)
  }

  readonly query: Query = (text, values) => this.#runOnAny(this.#queues.main, text, values)

  readonly prepared: Query = (text, values) => this.#runPrepared(this.#queues.main, text, values)

  readonly readers: Statements = {
    query: (text, values) => this.#runOnAny(this.#queues.readers, text, values),
    prepared: (text, values) => this.#runPrepared(this.#queues.readers, text, values),
  }

  async #runPrepared<Row>(queue: StatementQueue, text: string, values?: readonly unknown[]): Promise<Row[]> {
    if (!this.#mayPrepare) return await this.#runOnAny<Row>(queue, text, values)
    try {
      return await this.#runOnAny<Row>(queue, text, values, this.#nameOf(text))
    } catch (error) {
      const { cause } = error as { cause?: { code: string } }
      if (!WRONG_SESSION.test(cause?.code ?? '')) throw error
      // A proxy has passed for the server, and then changed or reset the session.
      areaLog('store').info(`the store ${showStore(this.#url)} loses prepared statements, so they are no longer used`)
      this.#mayPrepare = false
      return await this.#runOnAny<Row>(queue, text, values)
    }
  }

  async reserve(queryMs = this.#settings.queryMs): Promise<Reserved> {
    const connection = await this.#take(this.#queues.reserved)
    connection.queryMs = queryMs
    return {
      query: async <Row>(text: string, values?: readonly unknown[]) => await this.#run<Row>(connection, text, values),
      ownsSession: async () =>
        await connection.ownsSession().catch((error: unknown) => Promise.reject(this.#explain(error))),
      [Symbol.dispose]: () => {
        connection.end()
        this.#leave(this.#queues.reserved)
      },
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#disposed.abort()
    for (const { waiting } of this.#turns)
      for (const serve of waiting.clear()) serve(Promise.reject(this.#closedError()))
    for (const connection of this.#open.keys()) connection.end()
    const allEnded = this.#slotFreed.until(() => this.#slotsInUse === 0)
    await waitAtMost(DISPOSAL_MS, allEnded)
    for (const connection of this.#open.keys()) connection.destroy()
    await allEnded
  }

  get #slotsInUse(): number {
    return this.#open.size + this.#opening
  }

  get #hasWorkingConnection(): boolean {
    return this.#open.entries().some(([{ isEnding }, { expires }]) => !isEnding && expires > performance.now())
  }

  /** How many connections it may have now, including those that are being opened or closed. */
  get #size(): number {
    const isRefused = performance.now() < (this.#refusedUntil ?? 0)
    return isRefused ? Math.max(1, this.#slotsInUse) : this.#settings.connectionLimit
  }

  /** A name means the same text in every process and release, so that no session can run the wrong statement. */
  #nameOf(text: string): string {
    return this.#names.getOrInsertComputed(text, () => `greenroom_${hash('sha256', text, 'base64url')}`)
  }

  async #runOnAny<Row>(
    queue: StatementQueue,
    text: string,
    values?: readonly unknown[],
    name?: string,
  ): Promise<Row[]> {
    statementCount.open += 1
    let connection: Connection | undefined
    try {
      connection = await this.#take(queue)
      const rows = await this.#run<Row>(connection, text, values, name)
      this.#putBack(connection)
      return rows
    } catch (error) {
      // The session may be in a failed transaction, or a cancel request may be on its way.
      connection?.end()
      throw error
    } finally {
      statementCount.open -= 1
      if (connection !== undefined) this.#leave(queue)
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

  /** If a new connection does not open, it waits once for one of the others. Call `#leave` after the connection's use. */
  async #take(queue: StatementQueue, mayRepeat = true): Promise<Connection> {
    if (this.#disposed.signal.aborted) throw this.#closedError()
    const { taken } = (queue.waiting.size === 0 ? this.#enter(queue) : undefined) ?? (await this.#waitInQueue(queue))
    try {
      return await taken
    } catch (error) {
      this.#leave(queue)
      if (mayRepeat && this.#refusedUntil !== undefined) return await this.#take(queue, false)
      throw this.#explain(error)
    }
  }

  #enter(queue: StatementQueue): Claim | undefined {
    const share = queue === this.#queues.readers ? this.#size - 1 - this.#queues.reserved.running : Infinity
    const taken = queue.running < Math.max(1, Math.min(POSTGRES_CONNECTIONS, share)) ? this.#claim() : undefined
    if (taken === undefined) return undefined
    queue.running += 1
    return { taken }
  }

  #leave(queue: StatementQueue): void {
    queue.running -= 1
    this.#serveWaiting()
  }

  /** Takes an idle connection, or a free slot for a new one. */
  #claim(): Connection | Promise<Connection> | undefined {
    // The one that was used last, so that the others can time out.
    const connection = [...this.#idle].findLast((one) => !one.isEnding)
    if (connection === undefined) return this.#slotsInUse < this.#size ? this.#connect() : undefined
    this.#idle.delete(connection)
    clearTimeout(this.#open.get(connection)!.idleTimer)
    connection.socket.ref()
    return connection
  }

  #waitInQueue({ waiting }: StatementQueue): Promise<Claim> {
    const { promise, resolve, reject } = Promise.withResolvers<Claim>()
    const serve = (claim: Claim | Promise<Claim>): void => {
      timer.stop()
      resolve(claim)
    }
    const timer = new LoopTimer(POSTGRES_QUEUE_MS, () => {
      waiting.remove(serve)
      const why = `its connections were busy for ${POSTGRES_QUEUE_MS} ms`
      reject(this.#explain(new Fault(why, FIND_THE_WAIT, { isTransient: true })))
    })
    waiting.push(serve)
    return promise
  }

  /** The queues take turns, so that none starves on a single connection. */
  #serveWaiting(): void {
    for (const queue of this.#turns) {
      const claim = queue.waiting.size > 0 ? this.#enter(queue) : undefined
      if (claim === undefined) continue
      queue.waiting.shift()!(claim)
      this.#turns.delete(queue)
      this.#turns.add(queue)
    }
  }

  async #connect(): Promise<Connection> {
    this.#opening += 1
    try {
      const { connection, isSecondChoice } = await this.#connector.connect()
      this.#open.set(connection, { expires: isSecondChoice ? performance.now() + SECOND_CHOICE_MS : Infinity })
      void connection.ended.then(() => this.#forget(connection))
      if (this.#disposed.signal.aborted) connection.end()
      return connection
    } catch (error) {
      this.#onRefusal(error)
      throw error
    } finally {
      this.#opening -= 1
      this.#onSlotFreed()
    }
  }

  #onRefusal(error: unknown): void {
    const isFull = faultOf(error).code === TOO_MANY_CONNECTIONS
    const hasOthers = this.#hasWorkingConnection || (isFull && this.#opening > 1)
    if (hasOthers && this.#refusedUntil === undefined)
      areaLog('store').warn(`this actor goes on with fewer connections, because ${this.#explain(error).message}`)
    this.#refusedUntil = hasOthers ? performance.now() + POSTGRES_QUEUE_MS : undefined
  }

  #putBack(connection: Connection): void {
    const pooled = this.#open.get(connection)
    if (pooled === undefined || performance.now() >= pooled.expires) return connection.end()
    const idleMs = Math.min(IDLE_MS, pooled.expires - performance.now())
    // An idle connection does not keep the program running.
    pooled.idleTimer = startRealTimer(idleMs, () => connection.end()).unref()
    connection.socket.unref()
    this.#idle.add(connection)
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

  #explain(error: unknown): StoreFailed {
    return this.#disposed.signal.aborted ? this.#closedError() : explain(error, this.#url)
  }

  #closedError(): StoreFailed {
    return new StoreFailed(`the store ${showStore(this.#url)} is closed`)
  }
}
