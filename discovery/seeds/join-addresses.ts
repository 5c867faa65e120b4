import { type Component, multiaddr } from '@multiformats/multiaddr'
import { areaLog } from '../../node/actor/log.ts'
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
/** The multiaddr protocols in the addresses that a root can dial. */
const DIALABLE = /^(ip[46]|ip6zone|ipcidr|dns[46]?|dnsaddr|tcp|unix|memory|wss?|tls|sni|http-path|p2p|p2p-circuit)$/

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
  readonly hints: readonly PeerHint[]
  /** Addresses without peer ids, which are resolved and dialled periodically. */
  readonly places: readonly string[]
}

/**
 * Parses join addresses with and without peer ids. `/dns4/mesh.internal/tcp/4001` means every root that the name
 * resolves to.
 *
 * @throws InvalidArgument naming the first invalid address
 */
export function readJoinSeeds(addresses: readonly string[], path = 'join'): JoinSeeds {
  if (!Array.isArray(addresses)) return { hints: readJoinAddresses(addresses), places: [] }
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

/**
 * Leaves out the addresses whose transport greenroom lacks, such as QUIC, with a warning.
 *
 * @throws InvalidArgument if no other address is left
 */
export function keepDialable(addresses: readonly string[], path: string): readonly string[] {
  const unsupported = addresses.filter((address) => componentsOf(address).some(({ name }) => !DIALABLE.test(name)))
  if (unsupported.length === 0) return addresses
  const problem = `${path} cannot use ${unsupported.map((address) => showGiven(address)).join(', ')}: greenroom dials TCP, WebSocket and Unix sockets, and no QUIC, WebRTC or other transport`
  if (unsupported.length === addresses.length)
    throw new InvalidArgument(`${problem}. Give a root's TCP or WebSocket address, like 'host:4001'`)
  areaLog('discovery').warn(`${problem}. Only the other addresses are used`)
  return addresses.filter((address) => !unsupported.includes(address))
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
