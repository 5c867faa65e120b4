import type { ActorStats } from '../node/actor/actor-stats.ts'
import type { ActorRef } from '../node/errors/errors.ts'
import type { ProcessReading } from '../node/actor/process-meter.ts'
import type { DeployStats } from './deploy-stats.ts'
import type { EntityStats } from './entity-stats.ts'
import type { LiveStats } from './live-stats.ts'
import type { PatternStats } from './pattern-stats.ts'

/** The part of an actor's vitals from which metrics are computed. Times are milliseconds since the epoch. */
export interface ActorReading extends ActorRef, ProcessReading {
  /** When this was read. */
  readonly at: number
  /** When the actor started. */
  readonly startedAt: number
  readonly memory: {
    /** Resident memory of the whole process. The heap figures are the actor's own. */
    readonly rssBytes: number
    readonly heapUsedBytes: number
    readonly heapTotalBytes: number
    readonly externalBytes: number
  }
  /** Brief vitals omit the figures for each function and the latency buckets of outgoing calls. */
  readonly stats: ActorStats
  /** The kinds of entities that the actor serves. Absent if there are none. */
  readonly entities?: readonly EntityStats[]
  /** The actor's sharded kinds, presences and shared maps. Absent if there are none. */
  readonly live?: readonly LiveStats[]
  /** Set for a root with `allowCode`: its disk and its deployments. */
  readonly deploy?: DeployStats
  /** Sums that the limits of the lists in vitals do not affect. Brief vitals omit the field. */
  readonly totals?: ActorTotals
  readonly discovery: {
    /** Neighbours whose discovery stream is up. */
    readonly links: number
    /** Known live actors, including this one. `roots` counts the roots among them. */
    readonly actors: number
    readonly roots: number
    /** The highest known election term. */
    readonly term: number
    readonly isArbiter: boolean
    /** As in a `DiscoverySnapshot`; empty in brief vitals. */
    readonly counters: Readonly<Record<string, number>>
  }
  /** Actors and tasks in open nurseries by state, and the number of restarts. */
  readonly children: {
    readonly starting: number
    readonly running: number
    readonly restarting: number
    readonly restarts: number
  }
}

/** Sums over all of an actor's connections, streams, pools, services and topics. */
export interface ActorTotals {
  readonly connections: number
  /** Connections of other actors that this one relays. */
  readonly circuits: number
  /** How much the open streams may still send. */
  readonly creditItems: number
  readonly creditBytes: number
  /** One entry for each name used since the actor started, closed ones included. Names after 500 are summed as `*`. */
  readonly patterns: readonly PatternStats[]
}
