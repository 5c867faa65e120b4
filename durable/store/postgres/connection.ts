// One session with PostgreSQL, which leaves no statement behind when it ends.
//
// A server does not notice a closed socket while a statement waits for a lock or for a standby. So a connection first
// cancels its statement, and waits until that has ended. A cancel request names only the session, and could hit a later
// statement. A cancelled commit may also answer with success. So a connection that starts to end fails its statements
// at once, ignores their answers, and runs no others.
import type { Socket } from 'node:net'
import type Pg from 'pg'
import { areaLog } from '../../../node/actor/log.ts'
import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import { LoopTimer, withLoopTimeout } from '../../../node/scopes/loop-timer.ts'
import { CHECK_SERVER, Fault, faultOf, isFromServer } from './errors.ts'
import type { Settings } from './settings.ts'
import { destroySocket, type Endpoint, sendCancel } from './socket.ts'

/** How long a cancelled statement keeps its connection to PostgreSQL. The connection is then closed and replaced. @limit Internal */
const POSTGRES_CANCEL_MS = 5_000
// A request is lost if it comes before the statement has started, as while that waits in PgBouncer's queue.
/** The wait before a cancel request is repeated. @limit Internal */
const CANCEL_AGAIN_MS = 500
/** The wait for the server to close a session. The socket is then destroyed. @limit Internal */
const GOODBYE_MS = 1_000

/**
 * Returns a row only if the session's process is the one that the login has named ($1). A pooler that shares sessions
 * names a process of its own invention, because cancel requests must come to it. Its sessions are left as they are.
 *
 * The settings keep one plan for each statement, which reads an index in order even if it was made for empty tables.
 * A scan that has no alternative then looks so costly that it would be compiled.
 */
const KEEP_PLANS = `select set_config('plan_cache_mode', 'force_generic_plan', false), set_config('enable_seqscan', 'off', false),
  set_config('enable_bitmapscan', 'off', false), set_config('jit', 'off', false) where pg_backend_pid() = $1::bigint`

export const FIND_THE_WAIT = `${CHECK_SERVER}, and look in pg_stat_activity for a lock or a synchronous standby that is away`

const log = areaLog('store')

export class Connection {
  readonly endpoint: Endpoint
  readonly socket: Socket
  /** Resolves when the session is over and the socket is closed. */
  readonly ended: Promise<void>
  /** The wait for an answer. */
  queryMs: number
  readonly #client: Pg.Client
  readonly #settings: Settings
  readonly #destroyed = new AbortController()
  readonly #ending = Promise.withResolvers<void>()
  /** The answers that the server owes, each with the function that fails its caller. */
  readonly #running = new Map<Promise<unknown>, (reason: unknown) => void>()
  /** The process id and the secret that a cancel request needs. */
  #key: readonly number[] | undefined
  #whyEnding: Fault | undefined
  #unconfirmed: Fault | undefined
  #ownsSession: boolean | undefined

  /** @param client has not yet logged in */
  constructor(client: Pg.Client, socket: Socket, endpoint: Endpoint, settings: Settings) {
    this.#client = client
    this.socket = socket
    this.endpoint = endpoint
    this.#settings = settings
    this.queryMs = settings.queryMs
    this.ended = this.#ending.promise.then(async () => await this.#close())
    client.on('error', (error) => this.end(faultOf(error)))
    client.on('notice', (notice) => this.#onNotice(notice))
    client.connection.once('backendKeyData', ({ processID, secretKey }: { processID: number; secretKey: number }) => {
      this.#key = [processID, secretKey]
    })
  }

  get isEnding(): boolean {
    return this.#whyEnding !== undefined
  }

  /**
   * Returns the rows of the text's last statement.
   *
   * @param name under which the statement stays prepared, unless a pooler shares the session
   */
  async query<Row>(text: string, values: readonly unknown[] = [], name?: string): Promise<Row[]> {
    if (name !== undefined && this.#ownsSession === undefined) await this.ownsSession()
    if (this.#whyEnding !== undefined) throw this.#whyEnding
    const timer = new LoopTimer(this.queryMs, () => this.#onTimeout())
    try {
      const results = await this.#run(text, values, this.#ownsSession === true ? name : undefined)
      if (this.#unconfirmed !== undefined) throw this.#unconfirmed
      return [results].flat().at(-1)!.rows as Row[]
    } finally {
      timer.stop()
    }
  }

  /** Whether no other client shares the session. */
  async ownsSession(): Promise<boolean> {
    this.#ownsSession ??= (await this.query(KEEP_PLANS, [this.#key?.[0]])).length > 0
    return this.#ownsSession
  }

  /** Starts to end the session. Statements that still run fail with `why`, and are cancelled. */
  end(why: Fault = new Fault('the connection was closed', CHECK_SERVER, { isTransient: true })): void {
    if (this.#whyEnding !== undefined) return
    this.#whyEnding = why
    for (const fail of this.#running.values()) fail(why)
    this.#ending.resolve()
  }

  /** Ends the session without waiting for the server. */
  destroy(): void {
    this.end()
    this.#destroyed.abort()
    this.socket.destroy()
  }

  #run(text: string, values: readonly unknown[], name?: string): Promise<Pg.QueryResult | Pg.QueryResult[]> {
    const { promise, resolve, reject } = Promise.withResolvers<Pg.QueryResult>()
    const onError = (error: unknown): void => {
      // After any other error, the statement may still run.
      if (isFromServer(error)) reject(error)
      else this.end(faultOf(error))
    }
    const answered: Promise<unknown> = this.#client
      .query({ text, values: [...values], name })
      .then(resolve, onError)
      .finally(() => this.#running.delete(answered))
    this.#running.set(answered, reject)
    return promise
  }

  #onTimeout(): void {
    this.end(new Fault(`no answer within ${this.queryMs} ms`, FIND_THE_WAIT, { isTransient: true }))
  }

  /** If anyone cancels a commit's wait for the standby, the server reports success, and only this warning tells. */
  #onNotice({ routine, code }: { routine?: string | undefined; code?: string | undefined }): void {
    // The text may be translated. The code 00000 is for the function's debug messages.
    if (routine !== 'SyncRepWaitForLSN' || code === '00000') return
    const why = 'the commit was cancelled before a synchronous standby had confirmed it'
    this.#unconfirmed = new Fault(why, 'check that the standby runs', { code, isTransient: true })
  }

  async #close(): Promise<void> {
    const { signal } = this.#destroyed
    if (this.#running.size > 0 && !signal.aborted)
      await withLoopTimeout(POSTGRES_CANCEL_MS, async (bound) => await this.#cancelStatements(bound), { signal })
    // The server closes the socket when the session's process has ended.
    if (!this.socket.destroyed) await waitAtMost(GOODBYE_MS, this.#client.end())
    await destroySocket(this.socket)
  }

  /** If the socket has broken, no answer can tell when the statement has ended, and this sends one request. */
  async #cancelStatements(signal: AbortSignal): Promise<void> {
    const { endpoint, socket } = this
    const key = this.#key
    if (key === undefined) return
    do {
      await sendCancel({ endpoint, socket, key }, this.#settings, signal).catch((error: unknown) => {
        // The statement's caller already has its error, and the request is repeated.
        log.debug(`a cancel request to ${endpoint.name} failed: ${faultOf(error).message}`)
      })
      await waitAtMost(CANCEL_AGAIN_MS, Promise.all(this.#running.keys()))
    } while (this.#running.size > 0 && !signal.aborted)
  }
}
