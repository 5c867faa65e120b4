import { type Component, multiaddr } from '@multiformats/multiaddr'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import type { PeerHint } from '../core/state/input.ts'
import { coreLimits } from '../core/registry/limits.ts'
import { isSp, isWebSocket } from '../../node/network/transports/transport-addresses.ts'

/** `join` addresses with a peer id. @limit Membership */
export const MAX_JOIN_ADDRESSES: number = coreLimits.seeds
/**
 * `join` addresses without a peer id, and the characters of any address.
 * @limit Membership, with MAX_ADDRESS_CHARACTERS
 */
export const MAX_JOIN_PLACES = 16
const MAX_ADDRESS_CHARACTERS = 512

/**
 * Parses multiaddrs that end in a root's peer id, like those of `currentActor().addresses`.
 *
 * @throws InvalidArgument naming the first invalid address
 */
export function readJoinAddresses(addresses: readonly string[], path = 'join'): PeerHint[] {
  if (!Array.isArray(addresses) || addresses.length > MAX_JOIN_ADDRESSES)
    throw new InvalidArgument(
      `${path} takes an array of at most ${MAX_JOIN_ADDRESSES} addresses, got ${showGiven(addresses)}`,
    )
  const byPeer = Map.groupBy(addresses as readonly string[], (address) => peerOf(address, path))
  return [...byPeer].map(([peerId, addrs]) => ({ peerId, addrs, eager: true }))
}

/** A root's parsed join addresses. */
export interface JoinSeeds {
  readonly hints: PeerHint[]
  /** Addresses without peer ids, which are resolved and dialled periodically. */
  readonly places: string[]
}

/**
 * Parses join addresses with and without peer ids. `/dns4/mesh.internal/tcp/4001` means every root that the name
 * resolves to.
 *
 * @throws InvalidArgument naming the first invalid address
 */
export function readJoinSeeds(addresses: readonly string[], path = 'join'): JoinSeeds {
  if (!Array.isArray(addresses)) return { hints: readJoinAddresses(addresses), places: [] }
  for (const address of addresses as readonly string[]) checkTransport(address, path)
  const places = [...new Set((addresses as readonly string[]).filter(isHostAndPort))]
  const hints = readJoinAddresses(
    (addresses as readonly string[]).filter((address) => !isHostAndPort(address)),
    path,
  )
  if (places.length > MAX_JOIN_PLACES)
    throw new InvalidArgument(
      `${path} takes at most ${MAX_JOIN_PLACES} addresses without peer ids, got ${places.length}`,
    )
  return { hints, places }
}

/** QUIC, WebTransport and WebRTC addresses are valid multiaddrs, which no root can dial. */
function checkTransport(address: string, path: string): void {
  if (!componentsOf(address).some(({ name }) => name === 'udp' || name.startsWith('webrtc'))) return
  throw new InvalidArgument(
    `${path} cannot use the address ${showGiven(address)}: greenroom has no QUIC, WebRTC or other UDP transport. Give a root's TCP or WebSocket address, like 'host:4001'`,
  )
}

function isHostAndPort(address: string): boolean {
  const [host, port, ...more] = componentsOf(address)
  if (host === undefined) return false
  if (isWebSocket(address) || isSp(address)) return more.at(-1)?.name !== 'p2p'
  return /^(dns|dns4|dns6|ip4|ip6)$/.test(host.name) && port?.name === 'tcp' && more.length === 0
}

function peerOf(address: string, path: string): string {
  const last = componentsOf(address).slice(1).at(-1)
  if (last?.name === 'p2p' && last.value !== undefined) return last.value
  throw new InvalidArgument(
    `${path} cannot use the address ${showGiven(address)}: give one with its root's peer id, like '/ip4/192.0.2.7/tcp/4001/p2p/12D3Koo…', or the name of a host, like '/dns4/mesh.internal/tcp/4001' or 'mesh.internal:4001'`,
  )
}

/** Empty for anything but a valid address. */
function componentsOf(address: string): Component[] {
  try {
    return typeof address === 'string' && address.length <= MAX_ADDRESS_CHARACTERS
      ? multiaddr(address).getComponents()
      : []
  } catch {
    return []
  }
}
