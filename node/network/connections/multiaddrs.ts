import { ipOf } from './local-interfaces.ts'

const CIRCUIT = '/p2p-circuit'

export function isRelayed(address: string): boolean {
  return address.includes(CIRCUIT)
}

/** The listen address for a relay, whose own address must end in its peer id. */
export function relayedBy(relay: string): string {
  return `${relay}${CIRCUIT}`
}

/** An address at a relay that needs no port. It works only for a dialler that is connected to that relay. */
export function circuitOf(relayId: string): string {
  return relayedBy(`/p2p/${relayId}`)
}

/** Whether an address is usable from other hosts: not unix, loopback, link-local or in-memory. */
export function isExternalAddress(address: string): boolean {
  return !/^\/(unix\/|ip4\/127\.|ip6\/::1\/|ip4\/169\.254\.|ip6\/fe80:|memory\/)/.test(address)
}

/** The addresses at which another machine accepts connections, without the peer id. */
export function endpointsOf(addrs: readonly string[]): string[] {
  return addrs.filter((address) => isExternalAddress(address) && !isRelayed(address)).map(withoutPeer)
}

/** The address at which local actors reach a root's relay; undefined if the root has no TCP port. */
export function relayAddress(addresses: readonly string[]): string | undefined {
  const ports = addresses.filter((address) => address.includes('/tcp/') && !isRelayed(address))
  return ports.find((address) => !isExternalAddress(address)) ?? ports[0]
}

/** The address of a root's own relay, which its descendants use too. */
export function outerRelay(addresses: readonly string[]): string | undefined {
  return relayIn(addresses.find(isRelayed) ?? '')
}

/** The relay's part of a relayed address. */
export function relayIn(address: string): string | undefined {
  return isRelayed(address) ? address.split(CIRCUIT)[0] : undefined
}

/** The peer id of the relay in a relayed address: of the last one, if that is itself reached through another. */
export function relayPeerOf(address: string): string | undefined {
  return /.*\/p2p\/([^/]+)\/p2p-circuit/.exec(address)?.[1]
}

/** The relays named in a list of listen addresses. */
export function relaysIn(addresses: readonly string[]): { peerId: string; addrs: string[] }[] {
  return addresses.flatMap((address) => {
    const [relay, peerId] = /^.+\/p2p\/([^/]+)$/.exec(relayIn(address) ?? '') ?? []
    return relay === undefined || peerId === undefined ? [] : [{ peerId, addrs: [relay] }]
  })
}

/** Whether a connection comes from the machine that this actor runs on. */
export function isOfThisMachine(address: string, own: ReadonlyMap<string, string>): boolean {
  return !isRelayed(address) && (!isExternalAddress(address) || own.has(ipOf(address) ?? ''))
}

export function withoutPeer(address: { toString(): string }): string {
  return address.toString().replace(/\/p2p\/[^/]+$/, '')
}

/** A dial without the peer id would make a second connection to a peer that is connected (js-libp2p #2714). */
export function withPeer(address: string, peer: string): string {
  // In a relayed address, the first peer id is the relay's.
  return /\/p2p\/[^/]+$/.test(address) ? address : `${address}/p2p/${peer}`
}
