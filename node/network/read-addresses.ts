import { isIP } from 'node:net'
import { isMultiaddr } from '@multiformats/multiaddr'
import { InvalidArgument } from '../errors/errors.ts'
import { isOwn, localInterfaces } from './connections/local-interfaces.ts'
import { showGiven } from '../input/read-options.ts'
import { unquote } from '../input/unquote.ts'

/** What an address is for. It decides which host `:port` stands for. */
export type AddressUse = 'listen' | 'dial' | 'announce'

const DEFAULT_HOSTS: Readonly<Record<AddressUse, () => readonly string[]>> = {
  listen: () => ['0.0.0.0'],
  dial: () => ['127.0.0.1'],
  announce: () => {
    const interfaces = localInterfaces()
    const outward = [...interfaces.keys()].filter(
      (ip) => isIP(ip) === 4 && !ip.startsWith('127.') && isOwn(ip, interfaces),
    )
    return outward.length > 0 ? outward : ['127.0.0.1']
  },
}

/** Reads `host:port`, `[ipv6]:port` or `:port`, whose host is empty; undefined for anything else. */
export function splitHostPort(text: string): { readonly host: string; readonly port: number } | undefined {
  const [, ipv6, name = '', port] = /^(?:\[([\da-f:.]+)\]|([\w.-]*)):(\d{1,5})$/i.exec(unquote(text)) ?? []
  return Number(port) <= 65_535 ? { host: ipv6 ?? name, port: Number(port) } : undefined
}

/**
 * Reads one address or a list of them, and turns each `host:port` and `:port` into a multiaddr; `/p2p/<peer id>` may follow the
 * port. Other text is only trimmed: the caller checks that it is a multiaddr of the kind that it needs.
 *
 * @throws InvalidArgument when an entry is not a string
 */
export function readAddresses(value: unknown, path: string, use: AddressUse): string[] {
  const entries: readonly unknown[] = Array.isArray(value) ? value : [value]
  return entries.flatMap((entry) => {
    if (isMultiaddr(entry)) return [entry.toString()]
    if (typeof entry === 'string') return toMultiaddrs(unquote(entry), use)
    throw new InvalidArgument(
      `${path} takes addresses as strings, such as 'host:4001' or ':4001', got ${showGiven(entry)}`,
    )
  })
}

function toMultiaddrs(text: string, use: AddressUse): string[] {
  const [, hostPort = '', peer = ''] = /^(?:tcp:\/\/)?([^/]+)(\/p2p\/.+)?$/.exec(text) ?? []
  const address = splitHostPort(hostPort)
  if (address === undefined) return [text]
  // A mistyped IP address must be refused, not looked up as a name.
  if (/:|^[\d.]+$/.test(address.host) && isIP(address.host) === 0) return [text]
  const hosts = address.host === '' ? DEFAULT_HOSTS[use]() : [address.host]
  return hosts.map((host) => `${hostComponent(host)}/tcp/${address.port}${peer}`)
}

function hostComponent(host: string): string {
  // As a DNS name it would count as reachable from other machines.
  if (host.toLowerCase() === 'localhost') return '/ip4/127.0.0.1'
  return isIP(host) === 0 ? `/dns/${host}` : `/ip${isIP(host)}/${host}`
}
