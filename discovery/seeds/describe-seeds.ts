// Tells the election what the option `join` leads to. See `core/election/founding.ts`.
import { hostname } from 'node:os'
import { withoutPeer } from '../../node/network/connections/multiaddrs.ts'
import { DNS_CACHE_MS } from '../core/election/closed-seats.ts'
import type { Seeds } from '../core/state/seat-state.ts'
import type { CoreState } from '../core/state/state.ts'
import type { ActorRecord } from '../records/record.ts'
import { isLocal } from './dial-seed.ts'
import type { JoinSeeds } from './join-addresses.ts'

type Found = Seeds['addresses']

/** The seeds before any has been looked up. */
export function seedsAtStart({ hints, places }: JoinSeeds): Seeds {
  const pinned = hints.map(({ peerId, addrs }) => ({ address: withoutPeer(addrs[0]!), peerId }))
  const [only] = places
  const isOneName = hints.length === 0 && places.length === 1 && isName(only!) && !isOwnName(only!)
  return {
    addresses: [...pinned, ...places.map((address) => ({ address, peerId: undefined }))],
    // One or two hosts are a way in. If only they had seats, the mesh would depend on one machine.
    nameAll: isOneName || hints.length + places.length > 2,
    mayBeLate: places.some(isName),
  }
}

/**
 * The seeds as they are now.
 *
 * @param foundAt what a place has resolved to, and who has answered at each address
 * @param ageMs how long this root has been running
 * @param isPod whether it runs in Kubernetes
 */
export function seedsNow(
  state: CoreState,
  join: JoinSeeds,
  foundAt: (place: string) => Found | undefined,
  ageMs: number,
  isPod = false,
): Seeds {
  const start = seedsAtStart(join)
  const resolved = join.places.map((place) => ownersAt(state, place, withoutDoubles(place, foundAt(place) ?? [])))
  const hasSeveral = (found: Found): boolean => new Set(found.flatMap(({ peerId }) => peerId ?? [])).size > 1
  const addresses = [...start.addresses.slice(0, join.hints.length), ...resolved.flat()]
  const machines = new Set(addresses.map(({ address, peerId }) => peerId ?? address))
  return {
    addresses,
    nameAll: start.nameAll || resolved.some(hasSeveral),
    mayBeLate: start.mayBeLate && ageMs < 2 * DNS_CACHE_MS,
    // Kubernetes replaces a lost pod without its files, so there the only pod of a name is no fixed machine.
    mayBeAlias: join.places.some(isName) && machines.size < 3 && !isPod,
  }
}

/**
 * Leaves out the addresses that repeat others. A WebSocket is also dialled by its name. A name that lists this machine in
 * both IP families lists every machine twice, and roots may listen in only one of them.
 */
function withoutDoubles(place: string, found: Found): Found {
  // This runs at each change of a root, and `isLocal` asks the system.
  if (found.length < 2) return found
  const familyOf = ({ address }: Found[number]): string => address.split('/')[1]!
  const local = found.filter(({ address }) => isLocal(address))
  const used = new Set(local.filter(({ peerId }) => peerId !== undefined).map(familyOf))
  const unused = local.map(familyOf).filter((family) => used.size > 0 && !used.has(family))
  return found.filter((one) => !unused.includes(familyOf(one)) && one.address !== place)
}

/** Keeps only answers of roots that have an address themselves. A load balancer must not stand in for a machine. */
function ownersAt({ registry, own }: CoreState, place: string, found: Found): Found {
  const announces = (root: ActorRecord | undefined, address: string): boolean =>
    root?.addrs.some((one) => [address, place].map(plain).includes(plain(one))) === true
  if (found.length === 0) return [{ address: place, peerId: undefined }]
  return found.map(({ address, peerId = '' }) => {
    // A router may not pass a root's dial of its own public address back to it.
    if (peerId === '' && announces(own?.record, address) && found.length === 1)
      return { address, peerId: own?.record.peerId }
    const root = registry.get(peerId)
    const isOwner = announces(root, address) || isLocal(address) || (root !== own?.record && root?.seat?.join === 'own')
    return { address, peerId: isOwner ? root?.peerId : undefined }
  })
}

function plain(address: string): string {
  return withoutPeer(address).replace(/^\/dns[46]\//, '/dns/')
}

function isName(place: string): boolean {
  return place.startsWith('/dns')
}

function isOwnName(place: string): boolean {
  const firstLabel = (name = ''): string => name.split('.')[0]!.toLowerCase()
  return [firstLabel(hostname()), 'localhost'].includes(firstLabel(place.split('/')[2]))
}
