import { once } from 'node:events'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { describeError, GreenroomError } from '../node/errors/errors.ts'
import { areaLog } from '../node/actor/log.ts'
import { HttpServer } from '../node/network/http-server.ts'

/** HTTP connections to the metrics endpoint. @limit Internal */
const MAX_SCRAPERS = 16
/** Time to send a request. A client has twice as long to read the response. @limit Internal */
const SCRAPE_REQUEST_MS = 5_000

export interface EndpointAddress {
  readonly host: string
  readonly port: number
}

/** The HTTP server that Prometheus scrapes. */
export interface MetricsEndpoint {
  readonly url: string
  close(): Promise<void>
}

interface Sources {
  readonly read: () => Promise<string>
  readonly whyNotReady: () => Promise<string | undefined>
}

/**
 * Serves text at `/metrics`, and the probes `/healthz` and `/readyz`.
 *
 * @param read produces the text. Concurrent requests share one call.
 * @param whyNotReady returns undefined if `/readyz` passes
 * @throws GreenroomError `METRICS_ADDRESS` when the address cannot be bound
 */
export async function serveText(
  { host, port }: EndpointAddress,
  read: () => Promise<string>,
  whyNotReady: Sources['whyNotReady'],
): Promise<MetricsEndpoint> {
  let reading: Promise<string> | undefined
  const readOnce = async (): Promise<string> => {
    reading ??= read().finally(() => {
      reading = undefined
    })
    return await reading
  }
  let isLocal = true
  const server = new HttpServer(MAX_SCRAPERS, SCRAPE_REQUEST_MS)
  server.serve((request, response) => void answer(request, response, isLocal, { read: readOnce, whyNotReady }))
  await listen(server, host, port)
  const { address, family, port: open } = server.address() as AddressInfo
  isLocal = /^127\.|^::1$/.test(address)
  const shown = family === 'IPv6' ? `[${address}]` : address
  return {
    url: `http://${shown}:${open}/metrics`,
    close: async () => {
      const closed = new Promise((resolve) => server.close(resolve))
      server.closeAllConnections()
      await closed
    },
  }
}

async function listen(server: Server, host: string, port: number): Promise<void> {
  // Without a host, Node also takes `::`, but falls back to IPv4 on a system without IPv6.
  const place = host === '::' ? { port } : { host, port }
  // Workers of node:cluster would otherwise all get the same free port.
  server.listen({ ...place, exclusive: port === 0 })
  try {
    await once(server, 'listening')
  } catch (cause) {
    const why =
      (cause as NodeJS.ErrnoException).code === 'EADDRINUSE' ? 'another program listens there' : describeError(cause)
    throw new GreenroomError(
      'METRICS_ADDRESS',
      `metrics cannot be served at ${host}:${port}: ${why}; choose another port, or 0 for any that is free`,
      { cause },
    )
  }
}

async function answer(
  request: IncomingMessage,
  response: ServerResponse,
  isLocal: boolean,
  { read, whyNotReady }: Sources,
): Promise<void> {
  const say = (status: number, line: string): void =>
    void response.writeHead(status, { 'content-type': 'text/plain' }).end(`${line}\n`)
  // Protects against DNS rebinding from a web page.
  if (isLocal && !isLocalName(request.headers.host))
    return say(403, 'this endpoint is local: use 127.0.0.1 or localhost as the host name')
  const path = request.url?.split('?', 1)[0] ?? ''
  if (!['/metrics', '/healthz', '/readyz'].includes(path))
    return say(404, 'metrics are at /metrics, and probes at /healthz and /readyz')
  if (request.method !== 'GET' && request.method !== 'HEAD') return say(405, `${path} is read with GET`)
  try {
    if (path === '/metrics') {
      const text = await read()
      return void response.writeHead(200, { 'content-type': 'text/plain; version=0.0.4; charset=utf-8' }).end(text)
    }
    const why = path === '/readyz' ? await whyNotReady() : undefined
    say(why === undefined ? 200 : 503, why === undefined ? 'ok' : `not ready: ${why}`)
  } catch (error) {
    areaLog('telemetry').warn(`${path.slice(1)} could not be read: ${describeError(error)}`)
    say(500, `${path.slice(1)} could not be read`)
  }
}

/** Whether a `Host` header names the loopback interface, on any port. */
export function isLocalName(host: string | undefined): boolean {
  return host !== undefined && /^(127\.[\d.]+|localhost|\[::1\])(:\d+)?$/i.test(host)
}
