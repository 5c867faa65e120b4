import { writeSync } from 'node:fs'
import type { ServerHttp2Session, ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'

/** A GOAWAY frame without an error, whose last stream is the highest possible (RFC 9113, section 6.8). */
const SHUTDOWN_NOTICE = Buffer.from('0000080700000000007fffffff00000000', 'hex')

interface SocketInternals {
  readonly fd?: number
  readonly writeQueueSize?: number
}

interface Tracked {
  /** The open streams, with their methods. */
  readonly streams: Map<ServerHttp2Stream, string | undefined>
  isClosing: boolean
}

/** The HTTP/2 sessions of the shared servers. */
export class Http2Sessions {
  readonly #sessions = new Map<ServerHttp2Session, Tracked>()

  add(session: ServerHttp2Session): void {
    const streams: Tracked['streams'] = new Map()
    this.#sessions.set(session, { streams, isClosing: false })
    session.on('close', () => this.#sessions.delete(session))
    session.prependListener('stream', (stream, headers) => {
      streams.set(stream, headers[':method'])
      stream.on('close', () => streams.delete(stream))
    })
  }

  /** Tells each client to go away. @param patienceMs how long a client may take to show that it has heard */
  closeAll(patienceMs: number): void {
    for (const [session, tracked] of this.#sessions) {
      if (tracked.isClosing) continue
      tracked.isClosing = true
      void closeGracefully(session, patienceMs)
    }
  }

  /** Returns a test for the connections that take no new request, and carry nothing but event streams. */
  withOnlyEventStreams(): (socket: Socket) => boolean {
    const handles = new Set<unknown>()
    for (const [session, { streams }] of this.#sessions) {
      if (!session.closed || session.destroyed || streams.size === 0) continue
      if (streams.entries().every(isEventStream)) handles.add(handleOf(session.socket))
    }
    return (socket) => handles.has(handleOf(socket))
  }
}

function isEventStream([{ sentHeaders }, method]: [ServerHttp2Stream, string | undefined]): boolean {
  const type = Object.entries(sentHeaders ?? {}).find(([name]) => name.toLowerCase() === 'content-type')?.[1]
  return method === 'GET' && String(type).startsWith('text/event-stream')
}

/** The first GOAWAY stops new requests. The second follows a round trip later, when those on their way have arrived. */
async function closeGracefully(session: ServerHttp2Session, patienceMs: number): Promise<void> {
  // Under TLS, only Node can write a frame.
  if (session.encrypted !== true)
    await Promise.race([announceShutdown(session), delay(patienceMs, undefined, { ref: false })])
  session.close()
}

/** The first round trip puts the notice behind the session's own SETTINGS. */
async function announceShutdown(session: ServerHttp2Session): Promise<void> {
  while (await roundTrip(session)) {
    if (!writeNotice(session)) continue
    await roundTrip(session)
    return
  }
}

/** Returns false if the session has ended, or has too many pings of its own. */
async function roundTrip(session: ServerHttp2Session): Promise<boolean> {
  if (session.closed || session.destroyed) return false
  return await new Promise((resolve) => void session.ping((error) => resolve(error === null)))
}

/**
 * After `session.goaway()`, Node ignores every new stream, whatever the frame says. So this writes the frame itself, at a
 * moment when no other is half written. Returns false if that must be tried again.
 */
function writeNotice(session: ServerHttp2Session): boolean {
  if (session.closed || session.destroyed) return true
  const { fd = -1, writeQueueSize } = handleOf(session.socket) ?? {}
  if (fd < 0) return true
  if (writeQueueSize !== 0) return false
  try {
    // Half a frame would garble all that follows.
    if (writeSync(fd, SHUTDOWN_NOTICE) < SHUTDOWN_NOTICE.length) session.destroy()
    return true
  } catch (error) {
    // Any other error ends the session too.
    return (error as NodeJS.ErrnoException).code !== 'EAGAIN'
  }
}

function handleOf(socket: Socket): SocketInternals | undefined {
  return (Reflect.get(socket, '_handle') as SocketInternals | null) ?? undefined
}
