import { availableParallelism, hostname } from 'node:os'
import type { ActorRef } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { readOptions, type OptionTypes } from '../../node/input/read-options.ts'
import type { Milliseconds } from '../../node/scopes/times.ts'
import { logLevel } from '../../node/actor/log.ts'
import { BRIEF_METER_LINGER_MS, METER_LINGER_MS } from '../../node/actor/process-meter.ts'
import { isRelayed, relayPeerOf } from '../../node/network/connections/multiaddrs.ts'
import { memoryUsage } from '../../node/system/memory-usage.ts'
import { GREENROOM_VERSION } from '../../node/system/version.ts'
import { takeSnapshot } from '../../discovery/lookup/inspect.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import type { PeerTraffic } from '../../rpc/wire/wire.ts'
import { roundTripType, VITALS } from '../events/builtins.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { type ActorRuntime, currentRuntime } from '../runtime/actor-runtime.ts'
import { featuresOf } from '../runtime/feature.ts'
import type { RuntimeOptions } from '../runtime/runtime-options.ts'
import { RuntimeState } from '../runtime/runtime-state.ts'
import type { StartMethod } from '../events/start-method.ts'
import {
  type ActorVitals,
  type ConnectionVitals,
  MAX_BRIEF_STREAMS,
  MAX_VITAL_ENTRIES,
  type StreamVitals,
  type TrafficVitals,
} from '../events/actor-vitals.ts'
import { wallClock } from './wall-clock.ts'

/** Options for `readVitals`. */
export interface VitalsOptions {
  /** Measures round trips to up to 64 connected peers, waiting this many milliseconds, 0 to 60,000. Default 0: off. */
  readonly roundTripMs?: Milliseconds
  /** Omits functions, connections and counters, and lists at most 16 streams. For frequent polling. Default false. */
  readonly brief?: boolean
}

const VITALS_OPTIONS: OptionTypes<VitalsOptions> = {
  roundTripMs: roundTripType,
  brief: option.boolean,
}

/**
 * Returns an actor's vitals: process, memory, CPU, event loop, calls, connections and streams. Event loop measurement
 * starts with the first request and stops 75 s after the last.
 *
 * @param actor default: the current actor
 * @throws ActorDied if the portal's actor cannot be reached
 * @throws GreenroomError `NO_ACTOR` if no portal is given and this process is not an actor
 * @example
 * ```ts
 * const { host, pid, cpu, memory } = await readVitals(await waitForActor('gretchen'))
 * console.log(`${host}/${pid}: ${cpu.share * 100} %, ${memory.rssBytes / 2 ** 20} MiB`)
 * ```
 */
export async function readVitals(actor?: Portal, options: VitalsOptions = {}): Promise<ActorVitals> {
  const { roundTripMs = 0, brief = false } = readOptions('readVitals', options, VITALS_OPTIONS)
  if (actor === undefined) return await readVitalsOf(currentRuntime(), roundTripMs, brief)
  return await ask(actor, VITALS, roundTripMs, brief)
}

/** Reads the vitals of an actor of this process. @param roundTripMs timeout for round trips; 0 skips them */
export async function readVitalsOf(runtime: ActorRuntime, roundTripMs: number, brief = false): Promise<ActorVitals> {
  const { actor, options, meter, discovery, network, rpc } = runtime
  const { registry } = discovery.state
  const roundTrips = roundTripMs > 0 ? await roundTripsOf(runtime, roundTripMs) : undefined
  const ofFeatures = {}
  for (const feature of featuresOf(runtime)) {
    const fields = feature.vitals?.(runtime)
    if (fields !== undefined) Object.assign(ofFeatures, await fields)
  }
  const memory = memoryUsage()
  const refOf = (id: string): ActorRef => ({ name: registry.get(id)?.name ?? '', id })
  const connections = brief ? [] : network.connections()
  const streams = rpc.openStreams()
  const mostStreams = brief ? MAX_BRIEF_STREAMS : MAX_VITAL_ENTRIES
  const onWall = wallClock()
  return {
    name: actor.name,
    id: actor.id,
    at: Date.now(),
    root: runtime.root,
    parent: options.parent?.id ?? null,
    pid: process.pid,
    host: hostname(),
    platform: process.platform,
    arch: process.arch,
    cores: availableParallelism(),
    startedAt: runtime.startedAt,
    processStartedAt: Math.round(Date.now() - process.uptime() * 1_000),
    versions: { greenroom: GREENROOM_VERSION, node: process.versions.node, program: actor.version ?? null },
    startMethod: startMethodOf(options),
    logLevel: logLevel(),
    draining: runtime.drain.hasBegun,
    ...meter.read(brief ? BRIEF_METER_LINGER_MS : METER_LINGER_MS),
    memory: {
      rssBytes: memory.rss,
      heapUsedBytes: memory.heapUsed,
      heapTotalBytes: memory.heapTotal,
      externalBytes: memory.external,
    },
    stats: rpc.stats(brief),
    connections: connections
      .slice(0, MAX_VITAL_ENTRIES)
      .map(({ peer, address, direction, since, streams: open }): ConnectionVitals => ({
        peer: refOf(peer),
        address,
        direction,
        since,
        relayed: isRelayed(address),
        ...(isRelayed(address) && { relay: refOf(relayPeerOf(address) ?? '') }),
        streams: open,
        roundTripMs: roundTrips?.get(peer) ?? null,
      })),
    streams: streams.slice(0, mostStreams).map((stream): StreamVitals => ({
      functionId: stream.functionId,
      peer: refOf(stream.peer),
      role: stream.role,
      since: onWall(stream.since),
      itemsSent: stream.itemsSent,
      itemsReceived: stream.itemsReceived,
      credit: stream.credit,
      queued: stream.queued,
    })),
    leftOut: Math.max(0, connections.length - MAX_VITAL_ENTRIES) + Math.max(0, streams.length - mostStreams),
    traffic: treeTraffic(runtime),
    patterns: runtime.patterns.read(MAX_VITAL_ENTRIES),
    ...(!brief && {
      totals: {
        connections: connections.length,
        circuits: network.circuits(),
        creditItems: streams.reduce((sum, { credit }) => sum + credit.items, 0),
        creditBytes: streams.reduce((sum, { credit }) => sum + credit.bytes, 0),
        patterns: runtime.patterns.totals(),
      },
    }),
    discovery: discoveryOf(runtime, brief),
    children: childrenOf(runtime),
    ...ofFeatures,
  }
}

async function roundTripsOf({ network, rpc, discovery }: ActorRuntime, withinMs: number): Promise<Map<string, number>> {
  const { registry } = discovery.state
  const peers = new Set(network.connections().map(({ peer }) => peer))
  const members = [...peers].flatMap((id) => registry.get(id) ?? [])
  return await rpc.roundTrips(
    members.map(({ name, peerId }) => ({ name, id: peerId })),
    withinMs,
  )
}

function discoveryOf({ discovery }: ActorRuntime, brief: boolean): ActorVitals['discovery'] {
  const { self, counts, arbiter, election, counters } = takeSnapshot(discovery, { limit: 0 })
  return {
    joined: self.joined,
    leaving: self.leaving,
    stretch: self.stretch,
    heard: self.heard,
    links: counts.links,
    actors: counts.actors,
    roots: counts.roots,
    term: election.term,
    isArbiter: arbiter?.self === true,
    counters: brief ? {} : counters,
  }
}

function childrenOf(runtime: ActorRuntime): ActorVitals['children'] {
  const counts = { starting: 0, running: 0, restarting: 0, restarts: runtime.events.count('restarting') }
  for (const nursery of runtime.nurseries()) for (const { state } of nursery.recorder.alive()) counts[state] += 1
  return counts
}

function startMethodOf({ parent, isThread, warm }: RuntimeOptions): StartMethod | null {
  if (parent === undefined) return null
  if (isThread === true) return 'thread'
  return warm !== undefined ? 'warm' : 'process'
}

/** What an actor remembers between readings, so that a tree's sum never falls. */
interface Counted {
  /** The root of each peer's counter, which the registry forgets when the peer ends. */
  readonly roots: Map<PeerTraffic, string>
  /** Sums by root of the counters that were evicted from the table of peers. */
  readonly evicted: Map<string, TrafficVitals>
}

const countedBy = new RuntimeState<Counted>()

/** Sums an actor's traffic by the live tree at the other end. */
export function treeTraffic(runtime: ActorRuntime): TrafficVitals[] {
  const { rpc, discovery, root: own } = runtime
  const { registry } = discovery.state
  const { roots, evicted } = countedBy.ensure(runtime, () => ({ roots: new Map(), evicted: new Map() }))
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
