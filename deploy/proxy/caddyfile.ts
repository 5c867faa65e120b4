// Writes sites in the syntax of Caddy 2.6 and later.
import { isIPv6 } from 'node:net'
import { headersFor } from '../health/health-request.ts'
import type { CaddySite } from './directives.ts'
import type { Site, Upstream } from './sites.ts'

/** The first line of each file that `greenroom proxy` writes. It replaces no file that lacks it. */
export const CADDYFILE_HEADER = "# Written by 'greenroom proxy'."

/** Caddy's own options for buffering differ between its versions, and the older ones reuse a buffer too early. */
const KEEP_SMALL_BODIES = [
  '# Caddy before 2.11.2 loses the body of a request that goes to another host, unless it has read it first.',
  '@small header_regexp Content-Length ^[1-9][0-9]?[0-9]?[0-9]?[0-9]?[0-9]?$',
  'vars @small greenroom_body {http.request.body}',
]

const STAY_ON_HOST = [
  '# A page gets its scripts from the host that has served it, also during a rollout.',
  'lb_policy cookie greenroom_host',
  '# A further try reads the changed header, and so is free to choose another host.',
  'header_up Cookie greenroom_host= greenroom_tried=',
]

/** There is no `fail_duration`: it also counts dropped requests, so a visitor could get a healthy host barred. */
const SEND_ONCE = [
  '# This matches nothing, so a request is tried again only if the host has taken no connection.',
  ...block('lb_retry_match', ['not path *']),
  '# Caddy would also repeat a request that fails on a reused connection.',
  ...block('transport http', ['dial_timeout 1s', 'keepalive off']),
]

/** Further tries among the healthy hosts. Each picks at random, so it may meet the same lost host again. */
const HEALTHY_RETRIES = 10

// The error route also gets the errors of a site's own directives, and must not let a request past a failed
// `forward_auth`. So the proxy's matcher leaves a mark, as the capture of a regular expression.
const SET_MARK = "path_regexp('greenroom', '^')"
const HAS_MARK = "{http.regexp.greenroom.0} == ''"
/** The error route undoes a rewrite, and would ask the host for another page. */
const IS_REWRITTEN = '{http.request.uri} != {http.request.orig_uri}'
/** No host is healthy, or the dial has failed. Caddy has no code for the latter: a dropped request is a 502 too. */
const IS_UNSENT = "{http.error.status_code} == 503 || {http.error.message}.startsWith('dial tcp')"

type Health = NonNullable<Site['health']>

/** @param sites their domains and addresses are checked, and all text but their own directives is encoded here */
export function caddyfileOf(sites: readonly CaddySite[]): string {
  return [`${CADDYFILE_HEADER}\n`, ...sites.map(siteBlock)].join('\n')
}

function siteBlock({ domain, health, upstreams, directives }: CaddySite): string {
  const proxy = health === undefined ? toAnyHost('*', upstreams) : toHealthyHost(health, upstreams)
  // Their further lines are not indented, which would change a quoted text.
  const own = directives === undefined ? [] : [directives]
  return `${block(domain, [...own, ...KEEP_SMALL_BODIES, ...proxy]).join('\n')}\n`
}

/** Waits until a host takes the connection. Each try adds a cookie to the answer, and 100 fit into 16 KiB of headers. */
function toAnyHost(matcher: string, upstreams: readonly Upstream[]): string[] {
  return reverseProxy(matcher, upstreams, ['lb_try_duration 30s', 'lb_try_interval 300ms'])
}

/** Prefers the hosts that pass their check. Caddy fails a request if there is none, so its error route tries them all. */
function toHealthyHost(health: Health, upstreams: readonly Upstream[]): string[] {
  const settings = [`lb_retries ${HEALTHY_RETRIES}`, ...healthCheck(health, upstreams[0]!.port)]
  return [
    '# Matches every request, and marks those that the error route may send.',
    `@greenroom_mark expression \`${IS_REWRITTEN} || ${SET_MARK}\``,
    ...reverseProxy('@greenroom_mark', upstreams, settings),
    ...block('handle_errors', [
      '# If no healthy host has taken the connection, any host may.',
      `@greenroom_unsent expression \`${HAS_MARK} && (${IS_UNSENT})\``,
      ...toAnyHost('@greenroom_unsent', upstreams),
    ]),
  ]
}

function reverseProxy(matcher: string, upstreams: readonly Upstream[], settings: readonly string[]): string[] {
  const head = `reverse_proxy ${matcher} ${upstreams.map(showUpstream).join(' ')}`
  return block(head, [...settings, ...STAY_ON_HOST, ...SEND_ONCE])
}

/** It asks as the host does, because that is known to pass. A server may redirect all requests for one of its domains. */
function healthCheck({ path, origin }: Health, port: number): string[] {
  const { host, ...others } = headersFor(origin, port)
  // Caddy 2.6 ignores `host` in lower case.
  const headers = Object.entries({ Host: host, ...others }).map(([name, value]) => `${name} ${asData(value)}`)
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
