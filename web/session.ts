import { ActorDied, Cancelled, type GreenroomError, LimitExceeded } from '../node/errors/errors.ts'
import { CancelScope } from '../node/scopes/cancel-scope.ts'
import { MAX_CALLS_WAITING } from '../rpc/caller/call-queue.ts'
import type { Target } from '../rpc/caller/target.ts'
import type { Connection } from './connection.ts'
import type { PageWelcome } from './handshake.ts'
import { Reconnector, type Redial } from './reconnector.ts'
import type { WebStatus, WebStatusListener } from './types.ts'

/** Default `offlineWaitMs`. @limit Option */
export const PAGE_OFFLINE_WAIT_MS = 30_000
/** A page whose `url` is a function closes after this many refused logins in a row. @limit Internal */
// A token can expire on its way.
export const PAGE_LOGIN_ATTEMPTS = 3
/** A connection that is replaced this young may only have been slow, so the next gets twice the time to answer. */
const YOUNG_CONNECTION_MS = 10_000

/** A window or worker. Node has no such events. */
const page = globalThis as Partial<EventTarget> & { readonly navigator?: { readonly connection?: EventTarget } }

interface SessionOptions {
  readonly offlineWaitMs: number
  readonly loginAttempts: number
  readonly redial: Redial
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
  readonly #reconnector: Reconnector
  /** Cancelled when the status becomes `closed`. */
  readonly #listening = new CancelScope()
  #connectedAt = 0
  #refusedLogins = 0

  constructor(connection: Connection, options: SessionOptions) {
    this.gateway = connection.gateway
    this.#options = options
    this.#connection = connection
    this.#reconnector = new Reconnector({
      scope: this.scope,
      redial: options.redial,
      needsConnection: () => this.#needsConnection(),
      onConnected: (next) => this.#onConnected(next),
      onFailed: (error) => this.#onFailed(error),
    })
    this.#adopt(connection)
    this.#listenToBrowser()
  }

  /** That of the latest connection. */
  get welcome(): PageWelcome {
    return this.#connection.welcome
  }

  get status(): WebStatus {
    return this.#status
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
    this.#reconnector.stop()
    this.#listening.cancel()
    this.#connection.onClose = undefined
    this.#connection.close('the page left the mesh')
    this.#setStatus('closed', error)
  }

  #listenToBrowser(): void {
    const { signal } = this.#listening
    const check = (): void => {
      this.#connection.pulse.ping()
      this.#reconnector.now()
    }
    // A page in the back/forward cache could keep its socket, and so its calls.
    page.addEventListener?.('pagehide', () => this.#connection.close('the page was left'), { signal })
    page.addEventListener?.('online', () => this.#reconnector.anew(), { signal })
    for (const event of ['online', 'offline', 'pageshow', 'visibilitychange'])
      page.addEventListener?.(event, check, { signal })
    page.navigator?.connection?.addEventListener?.('change', check, { signal })
  }

  #adopt(connection: Connection): void {
    this.#connectedAt = performance.now()
    this.#connection = connection
    this.#refusedLogins = 0
    connection.pulse.onDoubt = () => this.#reconnector.now()
    connection.onClose = (error) => {
      this.#setStatus('reconnecting', error)
      this.#reconnector.afterLoss(performance.now() - this.#connectedAt)
    }
  }

  #needsConnection(): boolean {
    return this.#status === 'reconnecting' || (this.#status === 'connected' && this.#connection.pulse.isInDoubt)
  }

  #onConnected(connection: Connection): void {
    if (!connection.isOpen) return
    if (!this.#needsConnection()) return connection.close('the connection is not needed')
    const old = this.#connection
    const isYoung = performance.now() - this.#connectedAt < YOUNG_CONNECTION_MS
    if (old.isOpen && isYoung) connection.pulse.doubtMs = 2 * old.pulse.doubtMs
    old.close('it does not answer')
    this.#adopt(connection)
    this.#setStatus('connected', undefined)
  }

  #onFailed(error: GreenroomError): void {
    // The old connection may yet answer.
    if (this.#status !== 'reconnecting') return
    this.#error = error
    this.#refusedLogins = error.code === 'LOGIN_REFUSED' ? this.#refusedLogins + 1 : 0
    if (error.code === 'INVITATION_REFUSED' || this.#refusedLogins >= this.#options.loginAttempts) this.#end(error)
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
