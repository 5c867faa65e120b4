import { equalJitter, ExponentialBackoff } from '../node/async/backoff.ts'
import { ActorDied, Cancelled, type GreenroomError, LimitExceeded } from '../node/errors/errors.ts'
import { CancelScope } from '../node/scopes/cancel-scope.ts'
import { MAX_CALLS_WAITING } from '../rpc/caller/call-queue.ts'
import type { Target } from '../rpc/caller/target.ts'
import type { Connection } from './connection.ts'
import type { PageWelcome } from './handshake.ts'
import type { WebStatus, WebStatusListener } from './types.ts'

/** Default `offlineWaitMs`. @limit Option */
export const PAGE_OFFLINE_WAIT_MS = 30_000
/** Longest pause before a reconnect. @limit Pages */
const PAGE_MAX_BACKOFF_MS = 10_000
const FIRST_BACKOFF_MS = 200

/** A window or worker. Node has no such events. */
const page = globalThis as Partial<EventTarget>
/** Events after which a reconnect is worth trying at once. */
const WAKE_EVENTS = ['online', 'pageshow', 'visibilitychange']

interface SessionOptions {
  readonly offlineWaitMs: number
  readonly redial: (scope: CancelScope) => Promise<Connection>
}

/** Keeps a page connected until it leaves or its invitation or login is refused, and holds calls back in between. */
export class Session {
  readonly gateway: Target
  /** Cancelled when the page leaves the mesh. */
  readonly scope = new CancelScope()
  readonly #options: SessionOptions
  readonly #listeners = new Set<WebStatusListener>()
  /** In order of arrival. Each removes itself when it is called. */
  readonly #waiting = new Set<() => void>()
  #connection: Connection
  #status: WebStatus = 'connected'
  /** Why the page is not connected. */
  #error: Error | undefined
  readonly #backoff = new ExponentialBackoff(FIRST_BACKOFF_MS, PAGE_MAX_BACKOFF_MS)
  #retryTimer: ReturnType<typeof setTimeout> | undefined

  constructor(connection: Connection, options: SessionOptions) {
    this.gateway = connection.gateway
    this.#options = options
    this.#connection = connection
    this.#adopt(connection)
    page.addEventListener?.('pagehide', this.#onPageHide)
    for (const event of WAKE_EVENTS) page.addEventListener?.(event, this.#retry)
  }

  /** That of the latest connection. */
  get welcome(): PageWelcome {
    return this.#connection.welcome
  }

  get status(): WebStatus {
    return this.#status
  }

  /** False if a call must wait for a connection or its lane. */
  get sendsAtOnce(): boolean {
    return this.#status === 'connected' && this.#connection.hasLane
  }

  onStatus(listener: WebStatusListener): () => void {
    const own: WebStatusListener = (status, error) => listener(status, error)
    this.#listeners.add(own)
    return () => void this.#listeners.delete(own)
  }

  /** Starts `work` at once if the page is connected, or else in order after the reconnect. */
  async whenConnected<T>(
    scope: CancelScope,
    work: (connection: Connection) => Promise<T>,
    waitMs: number = this.#options.offlineWaitMs,
  ): Promise<T> {
    if (scope.cancelled) await scope.checkpoint()
    if (this.#status === 'connected') return await work(this.#connection)
    if (this.#status === 'closed') {
      // A loop that retries must not freeze the tab.
      await new Promise((resolve) => setImmediate(resolve))
      throw this.#error
    }
    if (this.#waiting.size >= MAX_CALLS_WAITING)
      throw new LimitExceeded('MAX_CALLS_WAITING', `${MAX_CALLS_WAITING} calls wait for the page to reconnect`)
    return await new Promise<T>((resolve, reject) => {
      const end = (): void => {
        this.#waiting.delete(end)
        clearTimeout(timer)
        unlink()
        if (scope.cancelled || this.#status !== 'reconnecting') return resolve(this.whenConnected(scope, work))
        const how = `the page did not reconnect within ${waitMs} ms; the call was not sent`
        reject(new ActorDied(this.gateway, how, { cause: this.#error, mayHaveRun: false, lost: true }))
      }
      const timer = waitMs === Infinity ? undefined : setTimeout(end, waitMs)
      const unlink = scope.onCancel(end)
      this.#waiting.add(end)
    })
  }

  close(): void {
    this.scope.cancel(new Cancelled(this.#connection.self.name, 'it left the mesh'))
    this.#end(undefined)
  }

  #end(error: Error | undefined): void {
    if (this.#status === 'closed') return
    clearTimeout(this.#retryTimer)
    page.removeEventListener?.('pagehide', this.#onPageHide)
    for (const event of WAKE_EVENTS) page.removeEventListener?.(event, this.#retry)
    this.#connection.onClose = undefined
    this.#connection.close('the page left the mesh')
    this.#setStatus('closed', error)
  }

  #adopt(connection: Connection): void {
    const since = performance.now()
    this.#connection = connection
    connection.onClose = (error) => {
      // A gateway that keeps dropping the page gets growing pauses too.
      if (performance.now() - since > this.#backoff.ms) this.#backoff.reset()
      this.#retryLater()
      this.#setStatus('reconnecting', error)
    }
  }

  /** A page in the back/forward cache could keep its socket, and so its calls. */
  readonly #onPageHide = (): void => this.#connection.close('the page was left')

  #retryLater(): void {
    // The jitter spreads out the pages of a restarted gateway.
    this.#retryTimer = setTimeout(this.#retry, equalJitter(this.#backoff.next()))
  }

  readonly #retry = (): void => {
    if (this.#retryTimer === undefined) return
    clearTimeout(this.#retryTimer)
    this.#retryTimer = undefined
    this.#options.redial(this.scope).then(
      (connection) => {
        if (this.scope.cancelled) return connection.close('the page left the mesh')
        this.#adopt(connection)
        this.#setStatus('connected', undefined)
      },
      (error: GreenroomError) => {
        const isFinal = error.code === 'INVITATION_REFUSED' || error.code === 'LOGIN_REFUSED'
        if (this.scope.cancelled || isFinal) return this.#end(error)
        this.#error = error
        this.#retryLater()
      },
    )
  }

  #setStatus(status: WebStatus, error: Error | undefined): void {
    this.#status = status
    this.#error = error
    if (status !== 'reconnecting') for (const end of this.#waiting) end()
    // A listener's error is then reported as uncaught, and disturbs nothing here.
    for (const listener of this.#listeners)
      queueMicrotask(() => this.#listeners.has(listener) && listener(status, error))
  }
}
