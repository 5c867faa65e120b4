import { GreenroomError, InvalidArgument } from '../node/errors/errors.ts'
import { type OptionType, showGiven } from '../node/input/read-options.ts'
import { webSocketEndpoint } from '../node/network/transports/transport-addresses.ts'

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
  const url = typeof value === 'string' || value instanceof URL ? URL.parse(String(value), base) : null
  if (url === null || !/^(ws|http)s?:$/.test(url.protocol))
    throw new InvalidArgument(
      `${path} must be a URL such as 'wss://example.com/mesh' or '/mesh', got ${showGiven(value)}`,
    )
  return url.href.replace(/^http/, 'ws')
}
