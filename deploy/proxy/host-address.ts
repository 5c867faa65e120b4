// Chooses the address at which a proxy dials a host.
import { BlockList, isIPv6 } from 'node:net'
import { networkInterfaces } from 'node:os'
import { isHostAddress } from '../../node/input/is-host-address.ts'
import { isOwn, localInterfaces } from '../../node/network/connections/local-interfaces.ts'
import { isExternalAddress, isRelayed } from '../../node/network/connections/multiaddrs.ts'
import type { Hosts } from '../rollout/hosts.ts'
import type { Sighting } from './sites.ts'

const LOOPBACK = /^(127\.|::1$)/
/** The ranges that the internet does not route, and that real networks use. */
const PRIVATE = subnets(['10.0.0.0/8', '100.64.0.0/10', '172.16.0.0/12', '192.168.0.0/16', '198.18.0.0/15', 'fc00::/7'])
const NO_ADDRESS = { why: 'no address is known to lead to that host: start it with --proxy-address' }

/** What a proxy knows of a host's root. The lists hold multiaddrs, the best first. */
export interface HostLocation {
  /** Its `--proxy-address`. */
  readonly named?: string | undefined
  /** Whether it runs on the proxy's machine. */
  readonly isHere: boolean
  readonly announced: readonly string[]
  /** With those that `--announce` hides. */
  readonly addresses: readonly string[]
  /** Where it has proved its identity to this machine. */
  readonly reached: readonly string[]
  /** The addresses of all other hosts. */
  readonly ofOthers: readonly string[]
}

export interface LocatedHosts extends Hosts {
  /** Of each host that has answered, by its id. */
  readonly locations: ReadonlyMap<string, HostLocation>
}

/** @param boundTo the address that the deployment listens on, if the host knows it */
export function hostAddress(host: HostLocation, boundTo = '::'): ReturnType<Sighting['addressOf']> {
  if (host.named !== undefined) return { address: host.named }
  if (LOOPBACK.test(boundTo) && !host.isHere) return { why: `it listens only on ${boundTo}: let it listen on 0.0.0.0` }
  if (isHostAddress(boundTo)) return host.isHere || !isAmbiguous(boundTo, host) ? { address: boundTo } : NO_ADDRESS

  const candidates = host.isHere ? localCandidates(host) : remoteCandidates(host)
  const address = candidates.find((one) => boundTo === '::' || !isIPv6(one))
  return address === undefined ? NO_ADDRESS : { address }
}

/** Loopback comes last, because the cookie names a host by its address, and several proxies should agree on that. */
function localCandidates({ addresses }: HostLocation): string[] {
  const interfaces = localInterfaces()
  return [...privateFirst(addresses).filter((address) => isOwn(address, interfaces)), '127.0.0.1']
}

/** A firewall may close the root's port and open the deployment's, so an announced address counts without proof too. */
function remoteCandidates(host: HostLocation): string[] {
  const all = [...privateFirst(host.reached), ...privateFirst(host.announced)]
  return all.filter((address) => !isAmbiguous(address, host))
}

/** Whether it may lead to another machine. Proof settles that, except for a public address: a NAT divides its ports. */
function isAmbiguous(address: string, { reached, ofOthers }: HostLocation): boolean {
  if (isPrivate(address) && reached.flatMap(hostOf).includes(address)) return false
  return localInterfaces().has(address) || ofOthers.flatMap(hostOf).includes(address)
}

/** The traffic is not encrypted, so a private address is best, and then one on a network of this machine. */
function privateFirst(multiaddrs: readonly string[]): string[] {
  const networks = ownNetworks()
  const rank = (address: string): number => (isPrivate(address) ? 0 : 2) + (networks.check(address) ? 0 : 1)
  return multiaddrs.flatMap(hostOf).toSorted((a, b) => rank(a) - rank(b))
}

/** The IP address or DNS name in a multiaddr, if other machines can dial it directly. */
function hostOf(multiaddr: string): string[] {
  const [, host] = /^\/(?:ip[46]|dns[46]?)\/([^/]+)/.exec(multiaddr) ?? []
  return isHostAddress(host) && isExternalAddress(multiaddr) && !isRelayed(multiaddr) ? [host] : []
}

function isPrivate(address: string): boolean {
  return PRIVATE.check(address, isIPv6(address) ? 'ipv6' : 'ipv4')
}

function ownNetworks(): BlockList {
  const interfaces = localInterfaces()
  const all = Object.values(networkInterfaces()).flatMap((ofOne = []) => ofOne)
  return subnets(all.filter(({ address }) => isOwn(address, interfaces)).flatMap(({ cidr }) => cidr ?? []))
}

function subnets(cidrs: readonly string[]): BlockList {
  const list = new BlockList()
  for (const [ip = '', bits] of cidrs.map((cidr) => cidr.split('/')))
    list.addSubnet(ip, Number(bits), isIPv6(ip) ? 'ipv6' : 'ipv4')
  return list
}
