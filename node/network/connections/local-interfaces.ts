import { networkInterfaces } from 'node:os'
import { describeError, GreenroomError } from '../../errors/errors.ts'

/** Interfaces for local containers and virtual machines, which other machines cannot reach. */
// macOS numbers their bridges from 100. Its bridge0 is Thunderbolt, which does lead to other machines.
const INNER = /^(docker|br-|bridge1\d\d|veth|virbr|vmnet|vboxnet|vnet|lxc|lxd|podman|cni|flannel|cali|cilium|kube)/
const LOOPBACK = /^(127\.|::1$)/
const LINK_LOCAL = /^(169\.254\.|fe80:)/

/** A list of the interfaces that took more milliseconds than this is cached. That needs some dozens of them. */
const COSTLY_LIST_MS = 0.5
/** It is cached for this many times its cost, so that listing takes 0.05% of a core. */
const CACHE_FACTOR = 2_000
/** The longest time that it is cached. @limit Internal */
const MAX_CACHE_MS = 60_000

let latest: ReadonlyMap<string, string> | undefined
let latestCostMs = 0
let cachedUntil = 0

/**
 * Maps this machine's IP addresses to interface names. On a machine with many containers, where the list takes
 * milliseconds, it may be up to a minute old.
 *
 * @throws as {@link listInterfaces} does
 */
export function localInterfaces(): ReadonlyMap<string, string> {
  return latest !== undefined && areInterfacesCached() ? latest : listInterfaces()
}

/** Whether {@link localInterfaces} would answer without asking the system. */
export function areInterfacesCached(): boolean {
  return performance.now() < cachedUntil
}

/**
 * Like {@link localInterfaces}, but always asks the system. Returns the previous result if that fails.
 *
 * @throws GreenroomError `NO_INTERFACES` when there is no previous result
 */
export function listInterfaces(): ReadonlyMap<string, string> {
  const found = new Map<string, string>()
  const [began, cpu] = [performance.now(), process.cpuUsage()]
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
  cacheIfCostly(began, cpu)
  return found
}

/** Elapsed time includes other processes, and CPU time other threads. So the least of both, in two lists, is the cost. */
function cacheIfCostly(began: number, cpuBefore: NodeJS.CpuUsage): void {
  const now = performance.now()
  const { user, system } = process.cpuUsage(cpuBefore)
  const thisCostMs = Math.min(now - began, (user + system) / 1_000)
  const costMs = Math.min(thisCostMs, latestCostMs)
  latestCostMs = thisCostMs
  cachedUntil = costMs < COSTLY_LIST_MS ? 0 : now + Math.min(costMs * CACHE_FACTOR, MAX_CACHE_MS)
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
  const all = [...interfaces.keys()].filter((ip) => isOwn(ip, interfaces) && !LOOPBACK.test(ip) && !isLinkLocal(ip))
  const ipv4 = all.filter((ip) => !ip.includes(':'))
  return ipv4.length > 0 ? ipv4 : all
}

/** Whether an interface gives itself this address, without a network. */
export function isLinkLocal(ip: string): boolean {
  return LINK_LOCAL.test(ip)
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
