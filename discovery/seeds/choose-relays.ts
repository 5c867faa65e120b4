import { isExternalAddress, isRelayed } from '../../node/network/connections/multiaddrs.ts'
import { roundTripOf } from '../../node/network/libp2p-internals/connection-fields.ts'
import type { RelayHistory, SearchWidth } from '../../node/network/routes/route-map.ts'
import { Rings } from '../core/state/rings.ts'
import type { ActorRecord } from '../records/record.ts'
import type { Discovery } from '../shell/discovery.ts'

/** Roots that one search for a route asks. @limit Connections */
export const MAX_RELAYS_ASKED = 8
/** Round trips below this many milliseconds count as equal. Above it, each doubling counts. */
const NEAR_MS = 8

interface Choice {
  readonly discovery: Pick<Discovery, 'state' | 'self'>
  readonly history: RelayHistory
  /** The peer id of the root whose tree is sought. */
  readonly target: string
  readonly width: SearchWidth
}

/**
 * The roots that may lead from this root's tree to another, best first: the two roots themselves, which can relay for
 * their children, then resident roots, then other roots with a port, and of each kind the nearest.
 *
 * Equal roots come in random order. So the links of a program without a port do not all depend on one relay.
 */
export function chooseRelays(choice: Choice): { roots: ActorRecord[]; isPartial: boolean } {
  const { discovery, history, target } = choice
  const { registry, liveness } = discovery.state
  const self = discovery.self.id
  const mayCarry = (root: ActorRecord): boolean => {
    const { peerId, addrs, adverts, status } = root
    if (status !== 'up' || liveness.suspicions.has(peerId)) return false
    if (peerId === self) return history.relayTo(target) === undefined || history.carrierTo(target) !== undefined
    if (history.carrierTo(peerId) !== undefined) return true
    return adverts?.relay !== 'off' && history.relayTo(peerId) === undefined && addrs.some(isExternalAddress)
  }
  // Relays that the last search asked go last. Otherwise a repeat could miss the only one with a route again.
  const askedInVain = history.askedInVain(target)
  const penaltyOf = ({ peerId }: ActorRecord): number => Number(askedInVain.includes(peerId))
  const candidates = shuffled([...registry.roots()].filter(mayCarry)).toSorted((a, b) => penaltyOf(a) - penaltyOf(b))
  const ends = [target, self].flatMap((id) => candidates.filter(({ peerId }) => peerId === id))
  const others = candidates.filter((root) => !ends.includes(root))
  const distanceOf = ({ peerId }: ActorRecord): number => {
    const carrier = history.carrierTo(peerId)
    // A root is tried as a near one until its distance is known.
    return Math.ceil(Math.log2(Math.max(1, ((carrier && roundTripOf(carrier)) ?? 0) / NEAR_MS)))
  }
  const isPartial = choice.width !== 'any' && others.length > MAX_RELAYS_ASKED && areBothOpen(choice, others)
  const likely = isPartial ? mostLikelyConnected(choice, others) : mostLikely(choice, others)
  const asked = likely.toSorted((a, b) => rankOf(a) - rankOf(b) || distanceOf(a) - distanceOf(b))
  return { roots: [...new Set([...ends, ...asked])], isPartial }
}

/** Whether both ends have a port, and so has a root that is connected to this one. That can usually connect the two. */
function areBothOpen({ discovery, history, target }: Choice, others: readonly ActorRecord[]): boolean {
  const ends = [discovery.self.id, target].map((id) => discovery.state.registry.get(id))
  const isOpenRelay = (root: ActorRecord): boolean => hasPort(root) && history.carrierTo(root.peerId) !== undefined
  return ends.every((end) => end !== undefined && hasPort(end)) && others.some(isOpenRelay)
}

function mostLikelyConnected(choice: Choice, candidates: readonly ActorRecord[]): ActorRecord[] {
  const connected = candidates.filter(({ peerId }) => choice.history.carrierTo(peerId) !== undefined)
  // The oldest resident root is worth a dial, because it may be the only way between two sites.
  const gateway = candidates
    .filter((root) => rankOf(root) === 0)
    .toSorted((a, b) => a.inc - b.inc)
    .slice(0, 1)
  if (choice.width === 'connected') return mostLikely(choice, [...new Set([...connected, ...gateway])])
  const proven = connected.filter(({ peerId }) => choice.history.recent.has(peerId))
  return [...proven, ...connected.filter((root) => rankOf(root) < 2)].slice(0, 1)
}

/** In a large mesh, the roots that are most likely connected to the target. The rest differ from search to search. */
function mostLikely({ discovery, history, target }: Choice, candidates: readonly ActorRecord[]): ActorRecord[] {
  if (candidates.length <= MAX_RELAYS_ASKED) return [...candidates]
  const proven = candidates.filter(({ peerId }) => history.recent.has(peerId) || peerId === history.relayTo(target))
  const open = candidates.filter((root) => rankOf(root) < 2)
  // Every root chooses these, so programs without a port meet there.
  const common = open.toSorted((a, b) => rankOf(a) - rankOf(b) || a.inc - b.inc).slice(0, 2)
  const linked = linksOf(target, [...discovery.state.registry.roots()])
  const neighbours = open.filter(({ peerId }) => linked.has(peerId)).slice(0, 2)
  return [...new Set([...proven, ...common, ...neighbours, ...open, ...candidates])].slice(0, MAX_RELAYS_ASKED)
}

/** The roots to which a root keeps links for its probes. */
function linksOf(root: string, roots: readonly ActorRecord[]): ReadonlySet<string> {
  const rings = new Rings()
  for (const { peerId } of roots) rings.add(peerId, root)
  return rings.neighbours(() => roots)
}

function rankOf(root: ActorRecord): number {
  // Such a root is asked only so that an error can name it.
  if (root.adverts?.relay === 'off') return 3
  if (!hasPort(root)) return 2
  return root.adverts?.relay === 'resident' ? 0 : 1
}

function hasPort({ addrs }: ActorRecord): boolean {
  return addrs.some((address) => isExternalAddress(address) && !isRelayed(address))
}

function shuffled<T>(items: readonly T[]): T[] {
  return items
    .map((item) => ({ item, place: Math.random() }))
    .toSorted((a, b) => a.place - b.place)
    .map(({ item }) => item)
}
