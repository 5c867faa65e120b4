// Writes sites in the syntax of Caddy 2.6 and later.
import { isIPv6 } from 'node:net'
import { headersFor } from '../health/health-request.ts'
import type { Site, Upstream } from './sites.ts'

/** The first line of each file that `greenroom proxy` writes. It replaces no file that lacks it. */
export const CADDYFILE_HEADER = "# Written by 'greenroom proxy'."

/** Caddy's own options for buffering differ between its versions, and the older ones reuse a buffer too early. */
const KEEP_SMALL_BODIES = [
  '# Caddy before 2.11.2 loses the body of a request that goes to another host, unless it has read it first.',
  '@small header_regexp Content-Length ^[1-9][0-9]?[0-9]?[0-9]?[0-9]?[0-9]?$',
  'vars @small greenroom_body {http.request.body}',
]

/** @param sites their domains and addresses are checked, and all other text is encoded here */
export function caddyfileOf(sites: readonly Site[]): string {
  return [`${CADDYFILE_HEADER}\n`, ...sites.map(siteBlock)].join('\n')
}

function siteBlock({ domain, health, upstreams }: Site): string {
  const settings = [
    '# A page gets its scripts from the host that has served it, also during a rollout.',
    'lb_policy cookie greenroom_host',
    '# If a host takes no connection, the request goes to another. It also waits out a failover of the database.',
    'lb_try_duration 30s',
    'lb_try_interval 100ms',
    'fail_duration 2s',
    ...(health === undefined ? [] : healthCheck(health, upstreams[0]!.port)),
    '# An instance that drains closes idle connections after 5 s, so the proxy must do that earlier.',
    ...block('transport http', ['dial_timeout 1s', 'keepalive 4s']),
  ]
  const proxy = block(`reverse_proxy ${upstreams.map(showUpstream).join(' ')}`, settings)
  return `${block(domain, [...KEEP_SMALL_BODIES, ...proxy]).join('\n')}\n`
}

/** It asks as the host does, because that is known to pass. A server may redirect all requests for one of its domains. */
function healthCheck({ path, origin }: NonNullable<Site['health']>, port: number): string[] {
  const headers = Object.entries(headersFor(origin, port)).map(([name, value]) => `${name} ${asData(value)}`)
  return [`health_uri ${asData(path)}`, 'health_interval 2s', 'health_timeout 5s', ...block('health_headers', headers)]
}

/** Braces would be placeholders, or even read Caddy's environment. */
function asData(text: string): string {
  return text.replaceAll(/[^\w/?&=%.~:@+,;[\]-]/g, percentEncoded)
}

function percentEncoded(character: string): string {
  return Buffer.from(character).toString('hex').toUpperCase().replaceAll(/../g, '%$&')
}

export function showUpstream({ address, port }: Upstream): string {
  return isIPv6(address) ? `[${address}]:${port}` : `${address}:${port}`
}

export function block(head: string, lines: readonly string[]): string[] {
  return [`${head} {`, ...lines.map((line) => `\t${line}`), '}']
}
