import { networkInterfaces } from 'node:os'
import { describeError, GreenroomError } from '../../errors/errors.ts'

/** Interfaces for local containers and virtual machines, which other machines cannot reach. */
const INNER = /^(docker|br-|veth|virbr|vmnet|vboxnet|vnet|lxc|lxd|podman|cni|flannel|cali|cilium|kube)/
const LOOPBACK = /^(127\.|::1$)/
const LINK_LOCAL = /^(169\.254\.|fe80:)/

let latest: ReadonlyMap<string, string> | undefined

/**
 * Maps this machine's IP addresses to interface names. Returns the previous result if the system call fails.
 *
 * @throws GreenroomError `NO_INTERFACES` when there is no previous result
 */
export function localInterfaces(): ReadonlyMap<string, string> {
  const found = new Map<string, string>()
  try {
    for (const [name, addresses] of Object.entries(networkInterfaces()))
      for (const { address } of addresses ?? []) found.set(address, name)
  } catch (cause) {
    if (latest !== undefined) return latest
    throw new GreenroomError(
      'NO_INTERFACES',
      `cannot list this machine's network interfaces: allow netlink sockets (add AF_NETLINK to RestrictAddressFamilies= of a systemd service), and check the open file limit (ulimit -n). ${describeError(cause)}`,
      { cause },
    )
  }
  latest = found
  return found
}

/** A fingerprint of this machine's IP addresses, for detecting a change of network. */
export function interfacesFingerprint(): string {
  return [...localInterfaces().keys()].toSorted().join()
}

/** Whether an IP address belongs to this machine. Container bridges do not count, as many machines share theirs. */
export function isOwn(ip: string | undefined, interfaces: ReadonlyMap<string, string>): boolean {
  const name = interfaces.get(ip ?? '')
  return name !== undefined && !INNER.test(name)
}

/** The IP addresses at which other machines can reach this one: those of IPv4, or of IPv6 if there are none. */
export function outwardIps(interfaces: ReadonlyMap<string, string> = localInterfaces()): string[] {
  const all = [...interfaces.keys()].filter((ip) => isOwn(ip, interfaces) && !LOOPBACK.test(ip) && !LINK_LOCAL.test(ip))
  const ipv4 = all.filter((ip) => !ip.includes(':'))
  return ipv4.length > 0 ? ipv4 : all
}

/** The IP address that a multiaddr starts with, if any. */
export function ipOf(address: string): string | undefined {
  return /^\/ip[46]\/([^/]+)/.exec(address)?.[1]
}

/** The kinds of address, in dial order. */
const REACHES = ['external', 'relayed', 'relayedByBridge', 'bridge', 'loopback', 'socket'] as const

/**
 * Sorts multiaddrs into dial order: external interfaces, relays, container bridges, loopback, unix sockets. Diallers
 * try unix sockets first regardless of their position. IPv4 comes before IPv6, which firewalls are more often closed to.
 *
 * @param interfaces interface names by IP address
 */
export function inDialOrder(addresses: readonly string[], interfaces: ReadonlyMap<string, string>): string[] {
  const rank = (address: string): number => REACHES.indexOf(reachOf(address, interfaces))
  const isIpv6 = (address: string): number => Number(address.startsWith('/ip6/'))
  return addresses.toSorted((a, b) => rank(a) - rank(b) || framingOf(a) - framingOf(b) || isIpv6(a) - isIpv6(b))
}

/** Plain TCP (0) is faster than WebSocket and nanomsg (1), and only its sockets can be handed to children. */
export function framingOf(address: string): number {
  return /\/tcp\/\d+\/(?!p2p)/.test(address) ? 1 : 0
}

export function reachOf(address: string, interfaces: ReadonlyMap<string, string>): (typeof REACHES)[number] {
  const ip = ipOf(address)
  const isBridge = INNER.test(interfaces.get(ip ?? '') ?? '')
  if (address.includes('/p2p-circuit')) return isBridge ? 'relayedByBridge' : 'relayed'
  if (ip === undefined) return address.startsWith('/dns') ? 'external' : 'socket'
  if (LOOPBACK.test(ip)) return 'loopback'
  return isBridge ? 'bridge' : 'external'
}
