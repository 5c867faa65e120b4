import type { IncomingMessage } from 'node:http'
import { showGiven } from '../../node/input/read-options.ts'

/**
 * Says why a request's origin is refused, if it is. A browser sends the site's cookies with a WebSocket that another
 * site opens, and always names that site. A page can set none of the headers that are read here.
 */
export function refuseOrigin({ headers, socket }: IncomingMessage, listed: readonly string[]): string | undefined {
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
