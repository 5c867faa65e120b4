// Writes sites in the syntax of Caddy 2.6 and later.
import { isIPv6 } from 'node:net'
import { headersFor } from '../health/health-request.ts'
import { PROXY_CHECK_HEADER } from '../preload/messages.ts'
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

/** A reload ends this wait, in a pause. Each try adds a cookie to the answer, and 111 fit into 16 KiB of headers. */
const WAIT_FOR_HOST = ['lb_try_duration 30s', 'lb_try_interval 340ms']
/**
 * Tries without a pause outlast a reload. Each picks at random, so it may meet the same lost host again.
 * If one of two hosts is lost, about one request in a million meets it every time.
 */
const TRY_AT_ONCE = ['lb_retries 20']

// The error route also gets the errors of a site's own directives, and must not let a request past a failed
// `forward_auth`. So the proxy's matcher leaves a mark, as the capture of a regular expression.
const SET_MARK = "path_regexp('greenroom', '^')"
const HAS_MARK = "{http.regexp.greenroom.0} == ''"
/** The error route undoes a rewrite, and would ask the host for another page. */
const IS_REWRITTEN = '{http.request.uri} != {http.request.orig_uri}'
/**
 * No host is healthy, or the dial has failed. Caddy has no code for the latter: a dropped request is a 502 too.
 * A reset does not count. A server that resets after its read gives the same error as one that never accepted.
 */
const IS_UNSENT = "{http.error.status_code} == 503 || {http.error.message}.startsWith('dial tcp')"

type Health = NonNullable<Site['health']>

/** @param sites their domains and addresses are checked, and all text but their own directives is encoded here */
export function caddyfileOf(sites: readonly CaddySite[]): string {
  return [`${CADDYFILE_HEADER}\n`, ...sites.map(siteBlock)].join('\n')
}

function siteBlock(site: CaddySite): string {
  // Their further lines are not indented, which would change a quoted text.
  const own = site.directives === undefined ? [] : [site.directives]
  return `${block(site.domain, [...own, ...KEEP_SMALL_BODIES, ...toHosts(site)]).join('\n')}\n`
}

/** A request has at most two rounds of tries, because a failure in the error route is final. */
function toHosts({ health, upstreams, directives = '' }: CaddySite): string[] {
  // Caddy fails a request if no host is healthy, so the second round tries them all.
  if (health !== undefined)
    return twoRounds(upstreams, [...TRY_AT_ONCE, ...healthCheck(health, upstreams[0]!.port)], WAIT_FOR_HOST)
  // Our error route would compete with the site's own error page.
  if (upstreams.length === 1 || /^\s*handle_errors\b/m.test(directives))
    return reverseProxy('*', upstreams, WAIT_FOR_HOST)
  // If a reload ends the wait, the second round finds a host that lives.
  return twoRounds(upstreams, WAIT_FOR_HOST, TRY_AT_ONCE)
}

function twoRounds(upstreams: readonly Upstream[], first: readonly string[], second: readonly string[]): string[] {
  return [
    '# Matches every request, and marks those that the error route may send.',
    `@greenroom_mark expression \`${IS_REWRITTEN} || ${SET_MARK}\``,
    ...reverseProxy('@greenroom_mark', upstreams, first),
    ...block('handle_errors', [
      '# If no host has taken the connection so far, any host may.',
      `@greenroom_unsent expression \`${HAS_MARK} && (${IS_UNSENT})\``,
      ...reverseProxy('@greenroom_unsent', upstreams, second),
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
  const fields = { Host: host, ...others, [PROXY_CHECK_HEADER]: '1' }
  const headers = Object.entries(fields).map(([name, value]) => `${name} ${asData(value)}`)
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
