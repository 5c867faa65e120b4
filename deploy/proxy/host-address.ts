import { BlockList, isIPv6 } from 'node:net'
import { networkInterfaces } from 'node:os'
import { isOwn, localInterfaces } from '../../node/network/connections/local-interfaces.ts'
import { isExternalAddress, isRelayed } from '../../node/network/connections/multiaddrs.ts'
import { isUpstreamAddress, type Sighting } from './sites.ts'

const ANY = new Set(['0.0.0.0', '::'])
const LOOPBACK = /^(127\.|::1$)/

/**
 * The address at which this machine reaches a deployment on a host.
 *
 * @param addresses the multiaddrs of the host's root, the best first
 * @param boundTo the address that the deployment listens on, if the host knows it
 */
export function hostAddress(addresses: readonly string[], boundTo = '::'): ReturnType<Sighting['addressOf']> {
  const direct = addresses.filter((address) => !isRelayed(address))
  const external = direct.filter(isExternalAddress).flatMap(hostOf)
  const interfaces = localInterfaces()
  const isHere = external.length === 0 ? direct.length === addresses.length : isOwn(external[0], interfaces)
  if (LOOPBACK.test(boundTo) && !isHere) return { why: `it listens only on ${boundTo}: let it listen on 0.0.0.0` }
  if (!ANY.has(boundTo) && isUpstreamAddress(boundTo)) return { address: boundTo }
  if (isHere) return { address: external[0] ?? '127.0.0.1' }

  // Many machines have the same address on a container bridge. It would lead to this one.
  const usable = external.filter((host) => !interfaces.has(host) && (boundTo === '::' || !isIPv6(host)))
  const address = usable.find(isOnOwnNetwork) ?? usable[0]
  return address === undefined ? { why: 'that host has no address that a proxy can dial' } : { address }
}

function hostOf(multiaddr: string): string[] {
  const [, host] = /^\/(?:ip[46]|dns[46]?)\/([^/]+)/.exec(multiaddr) ?? []
  return isUpstreamAddress(host) ? [host] : []
}

/** The traffic is not encrypted, so a network that both machines are on is better than a public address. */
function isOnOwnNetwork(host: string): boolean {
  const networks = new BlockList()
  const interfaces = localInterfaces()
  for (const { address, family, cidr } of Object.values(networkInterfaces()).flatMap((all = []) => all))
    if (family === 'IPv4' && cidr !== null && isOwn(address, interfaces))
      networks.addSubnet(address, Number(cidr.split('/')[1]))
  return networks.check(host)
}
