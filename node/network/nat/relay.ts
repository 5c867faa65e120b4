import type { Libp2p, PeerId } from '@libp2p/interface'
import { ipOf } from '../connections/local-interfaces.ts'

/** Members that one root relays for; one more of its own actors is reached from its own machine alone. */
export const MAX_RELAYED_ACTORS = 4_096
/** Connections that one root relays at a time, and that one actor has by its relay. */
export const MAX_RELAYED_CONNECTIONS = 4_096

/** Tells who opens it from which address its connection comes. */
export const SEEN_PROTOCOL = '/greenroom/seen/1'

const CIRCUIT = '/p2p-circuit'

/** Whether an address leads through another actor. */
export function isRelayed(address: string): boolean {
  return address.includes(CIRCUIT)
}

/** Whether one of two connected actors has a place at the other one as its relay. */
export function hasPlace(node: Libp2p, peer: PeerId): boolean {
  const { relay } = node.services as { readonly relay?: { readonly reservations: Pick<Set<PeerId>, 'has'> } }
  const at = relayedBy(`/p2p/${peer.toString()}`)
  return relay?.reservations.has(peer) === true || node.getMultiaddrs().some((one) => one.toString().includes(at))
}

/** Where to listen for what a relay passes on. @param relay an address of it that ends in its peer id */
export function relayedBy(relay: string): string {
  return `${relay}${CIRCUIT}`
}

/** Whether an address means something on other hosts as well. */
export function leadsOutside(address: string): boolean {
  return !/^\/(unix\/|ip4\/127\.|ip6\/::1\/|ip4\/169\.254\.|ip6\/fe80:|memory\/)/.test(address)
}

/** The address of a root at which the actors of its host reach it as their relay; none when it has no port. */
export function relayAddress(addresses: readonly string[]): string | undefined {
  const ports = addresses.filter((address) => address.includes('/tcp/') && !isRelayed(address))
  return ports.find((address) => !leadsOutside(address)) ?? ports[0]
}

/** The address of the relay by which a root is reached itself; actors below it are reached by the same one. */
export function outerRelay(addresses: readonly string[]): string | undefined {
  return relayIn(addresses.find(isRelayed) ?? '')
}

/** The address of the relay in one that leads through it. */
export function relayIn(address: string): string | undefined {
  return isRelayed(address) ? address.split(CIRCUIT)[0] : undefined
}

/** The relays that some listen addresses lead through. */
export function relaysIn(addresses: readonly string[]): { peerId: string; addrs: string[] }[] {
  return addresses.flatMap((address) => {
    const [relay, peerId] = /^.+\/p2p\/([^/]+)$/.exec(relayIn(address) ?? '') ?? []
    return relay === undefined || peerId === undefined ? [] : [{ peerId, addrs: [relay] }]
  })
}

/** Whether a connection comes from the machine that this actor runs on. */
export function isOfThisMachine(address: string, own: ReadonlyMap<string, string>): boolean {
  return !isRelayed(address) && (!leadsOutside(address) || own.has(ipOf(address) ?? ''))
}
