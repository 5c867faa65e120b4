import { isIP, isIPv6 } from 'node:net'
import { resolve } from 'node:path'
import { isMultiaddr } from '@multiformats/multiaddr'
import { InvalidArgument } from '../errors/errors.ts'
import { localInterfaces, outwardIps } from './connections/local-interfaces.ts'
import { showGiven } from '../input/read-options.ts'
import { unquote } from '../input/unquote.ts'
import { SP_SUFFIX } from './transports/transport-addresses.ts'

/** What an address is for. It decides which host `:port` stands for. */
export type AddressUse = 'listen' | 'dial' | 'announce'

/** URL schemes on TCP, with what follows the port in a multiaddr. Those on HTTP have a default port and may have a path. */
const SCHEMES = new Map<string, { readonly suffix: string; readonly httpPort?: number }>([
  ['tcp', { suffix: '' }],
  ['ws', { suffix: '/ws', httpPort: 80 }],
  ['wss', { suffix: '/tls/ws', httpPort: 443 }],
  ['sp+tcp', { suffix: SP_SUFFIX }],
])

const DEFAULT_HOSTS: Readonly<Record<AddressUse, () => readonly string[]>> = {
  // A system with IPv6 has at least `::1`, and may get its other addresses later.
  listen: () => (localInterfaces().keys().some(isIPv6) ? ['0.0.0.0', '::'] : ['0.0.0.0']),
  dial: () => ['127.0.0.1'],
  announce: () => {
    const outward = outwardIps()
    return outward.length > 0 ? outward : ['127.0.0.1']
  },
}

/** Reads `host:port`, `[ipv6]:port` or `:port`, whose host is empty; undefined for anything else. */
export function splitHostPort(text: string): { readonly host: string; readonly port: number } | undefined {
  const [, ipv6, name = '', port] = /^(?:\[([\da-f:.]+)\]|([\w.-]*)):(\d{1,5})$/i.exec(unquote(text)) ?? []
  return Number(port) <= 65_535 ? { host: ipv6 ?? name, port: Number(port) } : undefined
}

/**
 * Reads one address or a list of them, and turns each `host:port`, `:port` and URL into a multiaddr; `/p2p/<peer id>` may
 * follow. Other text is only trimmed: the caller checks that it is a multiaddr of the kind that it needs.
 *
 * @throws InvalidArgument when an entry is not a string
 */
export function readAddresses(value: unknown, path: string, use: AddressUse): string[] {
  const entries: readonly unknown[] = Array.isArray(value) ? value : [value]
  const read = entries.map((entry) => {
    if (isMultiaddr(entry)) return [entry.toString()]
    if (typeof entry === 'string') return toMultiaddrs(unquote(entry), use)
    throw new InvalidArgument(
      `${path} takes addresses as strings, such as 'host:4001' or ':4001', got ${showGiven(entry)}`,
    )
  })
  return use === 'listen' ? withoutClashes(read) : read.flat()
}

/** `:port` leaves IPv6 to an entry that names an IPv6 address with that port, because both could not be opened. */
function withoutClashes(entries: readonly string[][]): string[] {
  const portOf = (address = ''): string | undefined => /^\/ip6\/[^/]+\/tcp\/(\d+)/.exec(address)?.[1]
  const named = new Set(entries.map(([address]) => portOf(address)))
  return entries.flatMap((addresses) => (named.has(portOf(addresses[1])) ? addresses.slice(0, 1) : addresses))
}

function toMultiaddrs(text: string, use: AddressUse): string[] {
  const [, name = 'tcp', place = '', peer = ''] = /^(?:([a-z+]+):\/\/)?(.+?)(\/p2p\/.+)?$/i.exec(text) ?? []
  if (name.toLowerCase() === 'sp+ipc') return [`/unix/${encodeURIComponent(resolve(place))}${SP_SUFFIX}${peer}`]
  const scheme = SCHEMES.get(name.toLowerCase())
  const [, hostPort, path = ''] = /^([^/]+)(?:\/(.*))?$/.exec(place) ?? []
  if (scheme === undefined || hostPort === undefined || (path !== '' && scheme.httpPort === undefined)) return [text]
  const address = splitHostPort(hostPort) ?? splitHostPort(`${hostPort}:${scheme.httpPort ?? ''}`)
  if (address === undefined) return [text]
  // A mistyped IP address must be refused, not looked up as a name.
  if (/:|^[\d.]+$/.test(address.host) && isIP(address.host) === 0) return [text]
  const hosts = address.host === '' ? DEFAULT_HOSTS[use]() : [address.host]
  const suffix = path === '' ? scheme.suffix : `${scheme.suffix}/http-path/${encodeURIComponent(path)}`
  return hosts.map((host) => `${hostComponent(host, suffix)}/tcp/${address.port}${suffix}${peer}`)
}

function hostComponent(host: string, suffix: string): string {
  // As a DNS name it would count as reachable from other machines. TLS needs the name for its certificate.
  if (host.toLowerCase() === 'localhost' && !suffix.startsWith('/tls')) return '/ip4/127.0.0.1'
  return isIP(host) === 0 ? `/dns/${host}` : `/ip${isIP(host)}/${host}`
}
