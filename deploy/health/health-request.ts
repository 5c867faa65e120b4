import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import type { Listener } from '../preload/messages.ts'
import type { Settings } from '../records/deployment.ts'

/** The body of an answer to `--health` is cut off after this time or size. @limit Internal, with MAX_HEALTH_BODY_BYTES */
const HEALTH_BODY_MS = 1_000
const MAX_HEALTH_BODY_BYTES = 1_024 * 1_024

/** The certificate is for the public name, and the connection stays on this machine. */
const ANY_CERTIFICATE = { rejectUnauthorized: false }

type Headers = Readonly<{ host: string } & Record<string, string>>

/**
 * Asks one instance for a path, and returns the status. The shared port leads to any instance, so it uses the private one.
 *
 * @param listener undefined if the instance has the port to itself
 */
export async function healthStatus(
  listener: Listener | undefined,
  { port, health: path, healthOrigin }: Settings,
  signal: AbortSignal,
): Promise<number> {
  const headers = headersFor(healthOrigin, port!)
  if (listener === undefined) return await overHttp1(new URL(`http://localhost:${port}${path}`), headers, signal)
  const url = new URL(`${listener.isTls ? 'https' : 'http'}://127.0.0.1:${listener.privatePort}${path}`)
  return await (listener.isHttp2 ? overHttp2 : overHttp1)(url, headers, signal)
}

/** With an origin, the request looks like one that a proxy has passed on. */
export function headersFor(origin: string | undefined, port: number): Headers {
  const url = URL.parse(origin ?? '')
  return url === null
    ? { host: `localhost:${port}` }
    : { host: url.host, 'x-forwarded-proto': url.protocol.slice(0, -1) }
}

async function overHttp1(url: URL, headers: Headers, signal: AbortSignal): Promise<number> {
  const { get } = url.protocol === 'https:' ? await import('node:https') : await import('node:http')
  const request = get(url, { ...ANY_CERTIFICATE, headers, agent: false, signal })
  // Once the status is known, a broken connection does not matter.
  request.on('error', () => {})
  const [response] = (await once(request, 'response')) as [IncomingMessage]
  discardBody(response)
  return response.statusCode!
}

/** An ordinary body is read to its end, because a reset would be an error in the server. */
function discardBody(response: IncomingMessage): void {
  const { socket } = response
  const timer = setTimeout(() => socket.destroy(), HEALTH_BODY_MS).unref()
  socket.once('close', () => clearTimeout(timer))
  response.on('data', () => {
    if (socket.bytesRead > MAX_HEALTH_BODY_BYTES) socket.destroy()
  })
}

async function overHttp2(url: URL, { host, ...others }: Headers, signal: AbortSignal): Promise<number> {
  const { connect } = await import('node:http2')
  // The stream gets the session's errors too, and they matter only until the status is known.
  const session = connect(url, ANY_CERTIFICATE).on('error', () => {})
  const stream = session
    .request({ ...others, ':path': url.pathname + url.search, ':authority': host })
    .on('error', () => {})
  try {
    const [headers] = (await once(stream, 'response', { signal })) as [{ ':status': number }]
    return headers[':status']
  } finally {
    session.destroy()
  }
}
