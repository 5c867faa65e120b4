import type { PeerTraffic } from '../../rpc/wire/wire.ts'
import { MAX_VITAL_ENTRIES, type TrafficVitals } from '../events/actor-vitals.ts'
import type { ActorRuntime } from '../runtime/actor-runtime.ts'

/** The root of each counted peer. It is remembered, so that a tree's sum does not fall when one of its actors ends. */
const roots = new WeakMap<PeerTraffic, string>()

/** Sums an actor's traffic by the live tree at the other end. */
export function treeTraffic({ rpc, discovery, root: own }: ActorRuntime): TrafficVitals[] {
  const { registry } = discovery.state
  const sums = new Map<string, PeerTraffic & { root: string }>()
  for (const [peer, traffic] of rpc.traffic) {
    const root = registry.get(peer)?.root ?? roots.get(traffic)
    if (root === undefined || root === own || registry.get(root) === undefined) continue
    roots.set(traffic, root)
    const sum = sums.get(root) ?? { root, calls: 0, bytesSent: 0, bytesReceived: 0 }
    sum.calls += traffic.calls
    sum.bytesSent += traffic.bytesSent
    sum.bytesReceived += traffic.bytesReceived
    sums.set(root, sum)
  }
  return [...sums.values()].slice(0, MAX_VITAL_ENTRIES)
}
