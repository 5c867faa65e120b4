import type { Stream, StreamMessageEvent, StreamMuxer } from '@libp2p/interface'
import { handle } from '@libp2p/multistream-select'
import { yamux } from '@libp2p/yamux'
import { Cancelled, ProtocolError } from '../../node/errors/errors.ts'
import { HANDSHAKE_TIMEOUT_MS } from '../../node/network/libp2p-internals/inbound-handshakes.ts'
import { dropLateFrames } from '../../node/network/libp2p-internals/late-frames.ts'
import { guardOpens } from '../../node/network/libp2p-internals/open-guard.ts'
import { MUXER_OPTIONS } from '../../node/network/libp2p-node.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { withLoopTimeout } from '../../node/scopes/loop-timer.ts'
import { carriesReplies, hasUnsentBytes } from '../../rpc/callee/delivery.ts'
import { MAX_UNCLAIMED_STREAMS } from '../../rpc/streams/stream-arrivals.ts'
import { GUEST_STREAMS, GuestConnection, type SharedByGuests } from '../gateway/guest-connection.ts'
import type { GuestSession } from '../gateway/plan-request.ts'
import type { LoginCheck } from './login-check.ts'
import type { LoginAccess } from './login.ts'
import type { PageSocket } from './page-socket.ts'

/**
 * A user's page is pinged after the first of these times of silence, and disconnected after the second.
 * @limit Internal, with PAGE_LOST_MS
 */
const PAGE_QUIET_MS = 20_000
const PAGE_LOST_MS = 35_000
/** How long a closing gateway waits for a silent page that has no call. @limit Internal */
const PAGE_GOODBYE_MS = 2_000
/**
 * A page that `authenticate` has refused keeps its rights until its login has this age, if it is never idle. Its plain calls
 * then get the second time to finish.
 * @limit Internal, with LAST_CALLS_MS
 */
const REFUSED_LOGIN_MS = 285_000
const LAST_CALLS_MS = 10 * 60_000
/** Far more than a page sends to name a stream's protocol. */
const MAX_SELECTION_BYTES = 1024

/** The guard closes a flooded connection by itself. */
const makeMuxers = guardOpens(dropLateFrames(yamux({ ...MUXER_OPTIONS, enableKeepAlive: false })), () => {})

export type UserSession = GuestSession & { readonly account: LoginAccess }

/** One connection of a logged-in user. */
export class UserPage {
  readonly #socket: PageSocket
  readonly #muxer: StreamMuxer
  readonly #guest: GuestConnection
  readonly #scope: CancelScope
  readonly #account: LoginAccess
  readonly #loginCheck: LoginCheck | undefined
  #expires: number
  #silentMs = 0
  /** Set while the page is being sent away and has no call. */
  #idleSince: number | undefined
  /** Streams that have not named their protocol. */
  #selecting = 0

  /** @param expires epoch milliseconds */
  constructor(
    socket: PageSocket,
    session: UserSession,
    shared: SharedByGuests,
    expires: number,
    loginCheck?: LoginCheck,
  ) {
    this.#socket = socket
    this.#scope = session.scope
    this.#account = session.account
    this.#expires = expires
    this.#loginCheck = loginCheck
    this.#guest = new GuestConnection(session, socket, shared)
    this.#muxer = makeMuxers().createStreamMuxer(socket)
    this.#muxer.addEventListener('stream', ({ detail }) => void this.#accept(detail))
    socket.addEventListener('close', () => {
      this.#cancel('the page has disconnected')
      this.#scope.close()
    })
  }

  /** Disconnects an expired or lost page. @param passedMs since the last check, without time that this process was blocked */
  check(now: number, passedMs: number): void {
    const wasQuiet = this.#silentMs >= PAGE_QUIET_MS
    this.#silentMs = this.#socket.wasHeard ? 0 : this.#silentMs + passedMs
    this.#socket.wasHeard = false
    if (now >= this.#expires) this.disconnect("the user's session has expired")
    else if (this.#silentMs >= PAGE_LOST_MS) this.disconnect('the page does not answer')
    else if (this.#silentMs >= PAGE_QUIET_MS && !wasQuiet) this.#socket.ping()
    this.#loginCheck?.tick(now, passedMs)
    if (this.#loginCheck?.isRefused === true) this.#sendAway(now, this.#loginCheck.ageMs)
  }

  /** The page may only have used a one-time token. So it goes when no call fails for that, and then logs in again. */
  #sendAway(now: number, loginAgeMs: number): void {
    this.closeIfIdle()
    if (loginAgeMs < REFUSED_LOGIN_MS) return
    this.#account.end()
    this.#expires = Math.min(this.#expires, now + LAST_CALLS_MS)
  }

  /** Begins to close, unless a call is running or its answer is unsent. */
  closeIfIdle(): void {
    if (this.#guest.forwardedCalls().length > 0) {
      this.#idleSince = undefined
      return
    }
    this.#idleSince ??= performance.now()
    const waitedMs = Math.min(this.#silentMs, performance.now() - this.#idleSince)
    if (waitedMs >= PAGE_GOODBYE_MS) return this.disconnect('the gateway is closing')
    if (this.#scope.cancelled) return
    if (this.#socket.writeBufferLength > 0 || this.#muxer.streams.filter(carriesReplies).some(hasUnsentBytes)) return
    // The lane now tells the page that the calls on their way will not start.
    this.#cancel('the gateway is closing')
    setImmediate(() => void this.#socket.close())
  }

  disconnect(why: string): void {
    this.#cancel(why)
    this.#socket.abort(this.#scope.reason!)
  }

  #cancel(why: string): void {
    if (!this.#scope.cancelled) this.#scope.cancel(new Cancelled('the gateway', why))
  }

  async #accept(stream: Stream): Promise<void> {
    this.#selecting += 1
    try {
      if (this.#selecting > MAX_UNCLAIMED_STREAMS) return this.disconnect('the page has opened too many streams')
      stream.protocol = await selectProtocol(stream)
      this.#guest.accept(stream, stream.protocol)
    } catch (error) {
      stream.abort(error as Error)
    } finally {
      this.#selecting -= 1
    }
  }
}

async function selectProtocol(stream: Stream): Promise<string> {
  let bytes = 0
  const count = ({ data }: StreamMessageEvent): void => {
    bytes += data.byteLength
    if (bytes > MAX_SELECTION_BYTES) stream.abort(new ProtocolError('a stream has not named its protocol'))
  }
  stream.addEventListener('message', count)
  try {
    return await withLoopTimeout(
      HANDSHAKE_TIMEOUT_MS,
      async (signal) => await handle(stream, GUEST_STREAMS, { signal }),
    )
  } finally {
    stream.removeEventListener('message', count)
  }
}
