// Writes sites in the syntax of Caddy 2.6 and later.
import { isIPv6 } from 'node:net'
import type { Site, Upstream } from './sites.ts'

/** The first line of each file that `greenroom proxy` writes. It replaces no file that lacks it. */
export const CADDYFILE_HEADER = "# Written by 'greenroom proxy'."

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
    ...(health === undefined ? [] : healthCheck(domain, health)),
    '# An instance that drains closes idle connections after 5 s, so the proxy must do that earlier.',
    ...block('transport http', ['dial_timeout 1s', 'keepalive 4s']),
  ]
  return `${block(domain, block(`reverse_proxy ${upstreams.map(showUpstream).join(' ')}`, settings)).join('\n')}\n`
}

/** The request looks like one that the proxy passes on, because a server may answer only its own domain. */
function healthCheck(domain: string, path: string): string[] {
  // Braces would be placeholders, or even read Caddy's environment.
  const uri = path.replaceAll(/[^\w/?&=%.~:@+,;-]/g, percentEncoded)
  const headers = block('health_headers', [`Host ${domain}`, 'X-Forwarded-Proto https'])
  return [`health_uri ${uri}`, 'health_interval 2s', 'health_timeout 5s', ...headers]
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
