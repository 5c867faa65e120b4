import type { IncomingMessage } from 'node:http'
import type { Server, Socket } from 'node:net'
import { WebSocketServer } from 'ws'
import { warnRarely } from '../../node/actor/warn-rarely.ts'
import { pause, waitAtMost } from '../../node/async/wait-at-most.ts'
import { GreenroomError } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { GATEWAY_ABILITIES, type UserGreeting } from '../../rpc/guest/guest-protocol.ts'
import { pageGateways, PAGES_GROUP } from './feature.ts'
import { type Login, logIn } from './login.ts'
import { type AcceptedPages, type AcceptPagesOptions, type PageSettings, readPageOptions } from './page-options.ts'
import { refuseUpgrade, routeUpgrades } from './upgrade-routes.ts'
import { UserPages } from './user-pages.ts'

/** How often sessions are checked for expiry. A timer for each would miss a suspend or a change of the clock. @limit Internal */
const SESSION_CHECK_MS = 500
/**
 * The time that the running calls of pages get when their server or gateway closes. A drain may give more.
 * @limit Internal
 */
const PAGES_CLOSE_MS = 5_000
/** Pages that wait for `authenticate`. One more gets `GATEWAY_BUSY`. @limit Internal */
const MAX_AUTHENTICATING = 4_096
/** The largest message that is accepted. A page sends much smaller ones. */
const MAX_MESSAGE_BYTES = 256 * 1024
const CLOSING_POLL_MS = 20

/** Accepts the pages of one path of an HTTP server. */
export class PageGateway implements AcceptedPages {
  readonly #runtime: ActorRuntime
  readonly #server: Server
  readonly #settings: PageSettings
  readonly #pages: UserPages
  readonly #websockets = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    maxPayload: MAX_MESSAGE_BYTES,
    // One read can hold thousands of messages or pings.
    allowSynchronousEvents: false,
  })
  /** Cancelled when no more pages are accepted. */
  readonly #accepting: CancelScope
  /** For each running `authenticate`, the users whose sessions have ended since it began. */
  readonly #authenticating = new Set<Set<string>>()
  readonly #cleanUps: (() => unknown)[] = []
  #hasListened = false

  /** @throws InvalidArgument, or LimitExceeded if the actor has no room for another group */
  constructor(runtime: ActorRuntime, server: Server, options: AcceptPagesOptions) {
    this.#settings = readPageOptions(options)
    this.#runtime = runtime
    this.#server = server
    this.#pages = new UserPages(runtime, this.#settings)
    this.#accepting = new CancelScope(runtime.scope)
    try {
      this.#start()
    } catch (error) {
      this.#stop()
      throw error
    }
  }

  get connections(): number {
    return this.#pages.all.size
  }

  endSessions(user: string): number {
    for (const ended of this.#authenticating) ended.add(user)
    const pages = this.#pages.of(user)
    for (const page of pages) page.disconnect("the service has ended the user's sessions")
    return pages.length
  }

  async close(): Promise<void> {
    await waitAtMost(PAGES_CLOSE_MS, this.#sendPagesAway())
    this.#stop()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  #start(): void {
    const runtime = this.#runtime
    const gateways = pageGateways.ensure(runtime, () => new Set())
    const participant = { drainMs: PAGES_CLOSE_MS, onBegin: async (): Promise<void> => await this.#sendPagesAway() }
    const onUpgrade = (request: IncomingMessage, socket: Socket, head: Buffer): void =>
      void this.#accepting.run(() => this.#onUpgrade(request, socket, head))
    this.#cleanUps.push(routeUpgrades(this.#server, this.#settings.path, onUpgrade))
    this.#cleanUps.push(runtime.discovery.metadata.join(PAGES_GROUP, { outlastsDrain: true }))
    const timer = setInterval(() => this.#check(), SESSION_CHECK_MS).unref()
    gateways.add(this)
    runtime.drain.participants.add(participant)
    this.#cleanUps.push(
      () => clearInterval(timer),
      () => gateways.delete(this),
      () => runtime.drain.participants.delete(participant),
      runtime.scope.onCancel(() => this.#stop()),
    )
  }

  /** Closes each page at a moment when it has no call. */
  async #sendPagesAway(): Promise<void> {
    this.#accepting.cancel('the gateway is closing')
    while (this.#pages.all.size > 0) {
      for (const page of this.#pages.all) page.closeIfIdle()
      await pause(CLOSING_POLL_MS, {})
    }
  }

  #stop(): void {
    this.#accepting.cancel('the gateway has closed')
    this.#accepting.close()
    for (const page of this.#pages.all) page.disconnect('the gateway has closed')
    for (const cleanUp of this.#cleanUps.splice(0)) cleanUp()
  }

  #check(): void {
    const now = Date.now()
    for (const page of this.#pages.all) page.check(now, SESSION_CHECK_MS)
    this.#pages.forgetAbsentUsers()
    // A closing server has no event until its last WebSocket is gone, so it would wait for ever.
    if (this.#hasListened && !this.#server.listening) void this.close()
    this.#hasListened = this.#server.listening
  }

  async #onUpgrade(request: IncomingMessage, socket: Socket, head: Buffer): Promise<void> {
    const { origins, authenticate } = this.#settings
    this.#hasListened ||= this.#server.listening
    const wrongOrigin = refuseOrigin(request, origins)
    if (wrongOrigin !== undefined) {
      warnRarely(origins, 'pages', wrongOrigin)
      return refuseUpgrade(socket, '403 Forbidden')
    }
    socket.on('error', ignoreError)
    const ended = new Set<string>()
    try {
      this.#requireAccepting()
      this.#authenticating.add(ended)
      let login = await logIn(authenticate, request)
      // It may have read the login just before that was ended.
      while (ended.delete(login.user)) login = await logIn(authenticate, request)
      this.#authenticating.delete(ended)
      this.#requireAccepting()
      this.#pages.requireRoom(login.user)
      this.#welcome(request, socket, head, login)
    } catch (error) {
      this.#authenticating.delete(ended)
      this.#refuse(request, socket, head, error as GreenroomError)
    }
  }

  #requireAccepting(): void {
    if (this.#accepting.cancelled)
      throw new GreenroomError('GATEWAY_BUSY', "the service's instance is stopping: try again")
    if (this.#authenticating.size >= MAX_AUTHENTICATING)
      throw new GreenroomError('GATEWAY_BUSY', 'too many pages are logging in: try later')
  }

  #welcome(request: IncomingMessage, socket: Socket, head: Buffer, login: Login): void {
    const { user, can, expires } = login
    const greeting: UserGreeting = [
      'welcome',
      { mesh: this.#runtime.discovery.mesh, user, can, expires, ...GATEWAY_ABILITIES },
    ]
    this.#websockets.handleUpgrade(request, socket, head, (websocket) => {
      websocket.send(JSON.stringify(greeting))
      this.#pages.add(websocket, socket, login, () => this.#accepting.run(logIn, this.#settings.authenticate, request))
    })
  }

  /** Browsers hide an HTTP status from the page, which must know whether to try again. */
  #refuse(request: IncomingMessage, socket: Socket, head: Buffer, { code, message }: GreenroomError): void {
    const greeting: UserGreeting = ['refused', code, message]
    this.#websockets.handleUpgrade(request, socket, head, (websocket) => {
      websocket.on('error', ignoreError)
      websocket.send(JSON.stringify(greeting))
      websocket.close()
      socket.destroySoon()
    })
  }
}

/** A socket closes after its error, and a page that was not accepted has nothing to clean up. */
function ignoreError(): void {}

/**
 * Says why a request's origin is refused, if it is. A browser sends the site's cookies with a WebSocket that another
 * site opens, and always names that site. A page can set none of the headers that are read here.
 */
function refuseOrigin({ headers, socket }: IncomingMessage, listed: readonly string[]): string | undefined {
  const { origin } = headers
  // This is no browser, so it has no other person's cookies.
  if (origin === undefined || listed.includes(origin)) return undefined
  const host = firstOf(headers['x-forwarded-host']) ?? headers.host ?? ''
  const protocol = firstOf(headers['x-forwarded-proto'])
  const schemes = 'encrypted' in socket || protocol === 'https' || protocol === 'wss' ? ['https'] : ['https', 'http']
  if (schemes.some((scheme) => URL.parse(`${scheme}://${host}`)?.origin === origin)) return undefined
  return (
    `a page of ${showGiven(origin)} was refused at the host ${showGiven(host)}. If the page is yours, add it to the ` +
    "'origins' of acceptPages, or have your proxy pass the Host header on (nginx: proxy_set_header Host $http_host; Vite: no changeOrigin)"
  )
}

function firstOf(header: string | string[] | undefined): string | undefined {
  return header?.toString().split(',', 1)[0]!.trim()
}
