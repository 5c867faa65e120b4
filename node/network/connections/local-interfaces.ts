import { networkInterfaces } from 'node:os'
import { describeError, GreenroomError } from '../../errors/errors.ts'

/** Interfaces for local containers and virtual machines, which other machines cannot reach. */
const INNER = /^(docker|br-|veth|virbr|vmnet|vboxnet|vnet|lxc|lxd|podman|cni|flannel|cali|cilium|kube)/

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

/** The IP address that a multiaddr starts with, if any. */
export function ipOf(address: string): string | undefined {
  return /^\/ip[46]\/([^/]+)/.exec(address)?.[1]
}

/**
 * Sorts multiaddrs into dial order: external interfaces, relays, container bridges, loopback, unix sockets. Diallers
 * try unix sockets first regardless of their position.
 *
 * @param interfaces interface names by IP address
 */
export function inDialOrder(addresses: readonly string[], interfaces: ReadonlyMap<string, string>): string[] {
  return addresses.toSorted((a, b) => reachOf(a, interfaces) - reachOf(b, interfaces) || framingOf(a) - framingOf(b))
}

/** Plain TCP is faster than WebSocket and nanomsg, and only its sockets can be handed to children. */
function framingOf(address: string): number {
  return /\/tcp\/\d+\/(?!p2p)/.test(address) ? 1 : 0
}

function reachOf(address: string, interfaces: ReadonlyMap<string, string>): number {
  if (address.includes('/p2p-circuit')) return 1
  const ip = ipOf(address)
  if (ip === undefined) return address.startsWith('/dns') ? 0 : 4
  if (/^(127\.|::1$)/.test(ip)) return 3
  return INNER.test(interfaces.get(ip) ?? '') ? 2 : 0
}
