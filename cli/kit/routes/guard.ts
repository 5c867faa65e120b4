import { createHash, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { isLocalName } from '../../../telemetry/endpoint.ts'

/** Sent with every response. There are no CORS headers and no cookies. */
export const SECURITY_HEADERS: ReadonlyMap<string, string> = new Map([
  [
    'content-security-policy',
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; " +
      "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
  ],
  ['cross-origin-opener-policy', 'same-origin'],
  ['cross-origin-resource-policy', 'same-origin'],
  ['x-content-type-options', 'nosniff'],
  ['referrer-policy', 'no-referrer'],
  ['cache-control', 'no-store'],
])

/** A refused request, with its HTTP status. */
export class HttpError extends Error {
  readonly status: number

  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }
}

/**
 * The one check that every request passes before it is routed.
 *
 * @param isAsset whether it reads a static file. Those hold no data, and a browser sends no token for them.
 * @throws HttpError
 */
export function guard({ headers, url }: IncomingMessage, token: string, isAsset: boolean): void {
  // Protects against DNS rebinding. Any port passes, because an ssh tunnel may use another.
  if (!isLocalName(headers.host))
    throw new HttpError(403, 'the dashboard is local: use 127.0.0.1 or localhost as the host name')
  const { 'sec-fetch-site': site = 'same-origin', origin = `http://${headers.host}`, authorization = '' } = headers
  const isTypedIn = site === 'none' && isAsset && url === '/'
  if ((site !== 'same-origin' && !isTypedIn) || origin !== `http://${headers.host}`)
    throw new HttpError(403, 'the dashboard refuses requests from other sites: paste its address into the address bar')
  if (!isAsset && !timingSafeEqual(digest(authorization), digest(`Bearer ${token}`)))
    throw new HttpError(401, 'the token is missing or wrong: open the address that the command printed')
}

function digest(text: string): Buffer {
  return createHash('sha256').update(text).digest()
}
