import { describeError, GreenroomError, InvalidArgument } from '../node/errors/errors.ts'
import { type OptionType, showGiven } from '../node/input/read-options.ts'
import { webSocketEndpoint } from '../node/network/transports/transport-addresses.ts'
import { CancelScope, untilCancelled } from '../node/scopes/cancel-scope.ts'
import { sleep } from '../node/scopes/timeouts.ts'
import { isRefusal } from '../rpc/guest/guest-protocol.ts'
import { Connection } from './connection.ts'
import type { Handshake } from './handshake.ts'

/** The time for one attempt of a page to connect. @limit Internal */
export const PAGE_DIAL_MS = 20_000
/** Milliseconds by which each address starts after the previous one (RFC 8305). */
const STAGGER_MS = 250

/** Where and how a page joins. */
export interface Destination {
  /** Asked at each attempt. */
  readonly urls: () => Promise<readonly string[]>
  readonly handshake: Handshake
  /** Its name, and what to check, for the error that it cannot be reached. */
  readonly what: string
  readonly advice: string
}

/**
 * Races a gateway's URLs, and returns the first connection.
 *
 * @throws GreenroomError `INVITATION_REFUSED`, `LOGIN_REFUSED`, `GATEWAY_BUSY` or `GATEWAY_UNREACHABLE`
 */
export async function dial(
  destination: Destination,
  parent: CancelScope,
  timeoutMs = PAGE_DIAL_MS,
): Promise<Connection> {
  const scope = new CancelScope(parent)
  const timer = setTimeout(() => scope.cancel(), timeoutMs)
  try {
    const urls = await untilCancelled(scope, destination.urls()).catch((cause: unknown) => {
      const why = scope.cancelled ? `has not returned within ${timeoutMs} ms` : `has failed: ${describeError(cause)}`
      throw new GreenroomError('GATEWAY_UNREACHABLE', `the function 'url' ${why}`, { cause })
    })
    return await race(urls, destination, scope, timeoutMs)
  } finally {
    clearTimeout(timer)
    scope.close()
  }
}

/** Cancels `scope` once one has answered. */
async function race(
  urls: readonly string[],
  { handshake, what, advice }: Destination,
  scope: CancelScope,
  timeoutMs: number,
): Promise<Connection> {
  const attempts = urls.map(async (url, index) => {
    try {
      if (index > 0) await scope.run(sleep, index * STAGGER_MS)
      const connection = await Connection.open(url, handshake, scope)
      if (scope.cancelled) connection.close('the connection is not needed')
      if (!connection.isOpen) throw new Error('the connection was lost')
      scope.cancel()
      return connection
    } catch (error) {
      if (scope.cancelled) throw new Error(`no answer within ${Math.round(timeoutMs)} ms`)
      if (isRefusal(error)) scope.cancel()
      throw error
    }
  })
  try {
    return await Promise.any(attempts)
  } catch (cause) {
    const errors: unknown[] = (cause as AggregateError).errors
    // A query may hold a token, and errors end up in logs.
    const tried = urls.map((url, index) => `${url.split('?', 1)[0]} (${describeError(errors[index])})`).join(', ')
    const message = `cannot reach ${what} at ${tried}: ${advice}, and use wss on an HTTPS page`
    throw errors.find(isRefusal) ?? new GreenroomError('GATEWAY_UNREACHABLE', message, { cause })
  }
}

/** The URLs of an invitation's WebSocket addresses. @throws GreenroomError `BAD_INVITATION` if it has none */
export function gatewayUrls(addresses: readonly string[]): string[] {
  const urls = addresses.flatMap((address) => {
    const endpoint = webSocketEndpoint(address)
    if (endpoint === undefined) return []
    const url = new URL(endpoint.url)
    // A browser checks the certificate against the URL's host.
    url.hostname = endpoint.servername ?? url.hostname
    return [url.href]
  })
  if (urls.length > 0) return urls
  throw new GreenroomError(
    'BAD_INVITATION',
    'the invitation has no WebSocket address: give the gateway one, such as ws://0.0.0.0:4002, and invite again',
  )
}

/** Reads a URL, which may be relative to the page. */
export const urlType: OptionType<string> = (value, path) => {
  const base = (globalThis as { location?: { href: string } }).location?.href
  const url = typeof value === 'string' || value instanceof URL ? parseUrl(String(value), base) : undefined
  if (url === undefined || !/^(ws|http)s?:$/.test(url.protocol))
    throw new InvalidArgument(
      `${path} must be a URL such as 'wss://example.com/mesh' or '/mesh', got ${showGiven(value)}`,
    )
  return url.href.replace(/^http/, 'ws')
}

/** Safari 17 lacks `URL.parse`. */
function parseUrl(text: string, base: string | undefined): URL | undefined {
  return URL.canParse(text, base) ? new URL(text, base) : undefined
}
