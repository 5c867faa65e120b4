import type { PeerTraffic } from '../../rpc/wire/wire.ts'
import { MAX_VITAL_ENTRIES, type TrafficVitals } from '../events/actor-vitals.ts'
import type { ActorRuntime } from '../runtime/actor-runtime.ts'

/** What an actor remembers between readings, so that a tree's sum never falls. */
interface Counted {
  /** The root of each peer's counter, which the registry forgets when the peer ends. */
  readonly roots: Map<PeerTraffic, string>
  /** Sums by root of the counters that were evicted from the table of peers. */
  readonly evicted: Map<string, TrafficVitals>
}

const countedBy = new WeakMap<ActorRuntime, Counted>()

/** Sums an actor's traffic by the live tree at the other end. */
export function treeTraffic(runtime: ActorRuntime): TrafficVitals[] {
  const { rpc, discovery, root: own } = runtime
  const { registry } = discovery.state
  const counted: Counted = countedBy.get(runtime) ?? { roots: new Map(), evicted: new Map() }
  countedBy.set(runtime, counted)
  const { roots, evicted } = counted
  for (const [peer, traffic] of rpc.traffic) {
    const root = registry.get(peer)?.root
    if (root !== undefined && root !== own) roots.set(traffic, root)
  }
  const listed = new Set(rpc.traffic.values())
  for (const [traffic, root] of roots) {
    if (listed.has(traffic)) continue
    roots.delete(traffic)
    addTo(evicted, root, traffic)
  }
  // A root that was taken for dead may return, so its sum is kept while there is room.
  for (const root of evicted.keys())
    if (evicted.size > MAX_VITAL_ENTRIES && registry.get(root) === undefined) evicted.delete(root)
  const sums = new Map(evicted)
  for (const [traffic, root] of roots) addTo(sums, root, traffic)
  return [...sums.values()].filter(({ root }) => registry.get(root) !== undefined).slice(0, MAX_VITAL_ENTRIES)
}

function addTo(sums: Map<string, TrafficVitals>, root: string, traffic: PeerTraffic): void {
  const { calls = 0, bytesSent = 0, bytesReceived = 0 } = sums.get(root) ?? {}
  sums.set(root, {
    root,
    calls: calls + traffic.calls,
    bytesSent: bytesSent + traffic.bytesSent,
    bytesReceived: bytesReceived + traffic.bytesReceived,
  })
}
