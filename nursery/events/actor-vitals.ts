import type { ActorRef } from '../../node/errors/errors.ts'
import type { LogLevel } from '../../node/actor/log.ts'
import type { PatternStats } from '../../telemetry/pattern-stats.ts'
import type { ActorReading } from '../../telemetry/reading.ts'
import type { StartMethod } from './start-method.ts'

/** Connections, or streams, in vitals. @limit Internal */
// The rest are only counted.
export const MAX_VITAL_ENTRIES = 256
/** Streams in brief vitals. @limit Option */
export const MAX_BRIEF_STREAMS = 16

/** A plain-data snapshot of an actor's health and resource use. Times are milliseconds since 1970. */
export interface ActorVitals extends ActorReading {
  /** Peer ids of the actor's root and parent. `parent` is null for a root. */
  readonly root: string
  readonly parent: string | null
  readonly pid: number
  /** The machine's hostname. */
  readonly host: string
  readonly platform: string
  readonly arch: string
  /** CPU cores that the process may use. */
  readonly cores: number
  /** When the process started. */
  readonly processStartedAt: number
  readonly versions: {
    readonly greenroom: string
    readonly node: string
    /** The program's `version` option, if set. */
    readonly program: string | null
  }
  /** How it was started; null for a root. */
  readonly startMethod: StartMethod | null
  readonly logLevel: LogLevel
  /** Whether the actor has begun to drain. */
  readonly draining: boolean
  /** At most 256, the oldest first; none in brief vitals. */
  readonly connections: readonly ConnectionVitals[]
  /** Streams of calls that are open, at most 256, or 16 in brief vitals, the oldest first. */
  readonly streams: readonly StreamVitals[]
  /** Number of connections and streams omitted. */
  readonly leftOut: number
  /** The actor's pools, services and topics: at most 256, the oldest first. */
  readonly patterns: readonly PatternStats[]
  /** Traffic with other trees, at most 256. */
  readonly traffic: readonly TrafficVitals[]
  /** The id of the version of shipped code that it runs, if any. */
  readonly code?: string
  /** A hosting root's modules that differ from an owner's copy, at most 32. Absent if there are none. */
  readonly staleCode?: readonly StaleCodeVitals[]
  readonly discovery: ActorReading['discovery'] & {
    readonly joined: boolean
    readonly leaving: boolean
    /** Multiplier of its failure-detection timeouts: 1 when healthy, up to 8 when the actor itself seems slow. */
    readonly stretch: number
    /** Fraction of recent probes that were answered, 0 to 1. */
    readonly heard: number
  }
}

/** An actor's traffic so far with all actors of another tree. It includes greenroom's own calls, but not gossip. */
export interface TrafficVitals {
  /** The peer id of that tree's root. */
  readonly root: string
  /** Calls in both directions. */
  readonly calls: number
  readonly bytesSent: number
  readonly bytesReceived: number
}

/**
 * A module whose copy at a hosting root differs from the copy of an owner, the actor that has asked to run it there.
 */
export interface StaleCodeVitals {
  readonly owner: ActorRef
  readonly module: string
  /** The files that differ, by package and path; at most 8. */
  readonly files: readonly string[]
  /** Number of files omitted. */
  readonly leftOut: number
  /** The files are the same by now, but an actor of that owner still runs the code from before. */
  readonly needsRestart: boolean
}

/** A connection of an actor. */
export interface ConnectionVitals {
  /** The name is empty if the peer is not a known actor of the mesh. */
  readonly peer: ActorRef
  readonly address: string
  readonly direction: 'inbound' | 'outbound'
  readonly since: number
  /** Whether the connection goes through a relay. */
  readonly relayed: boolean
  /** That relay. Absent for a direct connection. */
  readonly relay?: ActorRef
  readonly streams: number
  /** Round-trip time. Null if it was not requested or the peer did not answer in time. */
  readonly roundTripMs: number | null
}

/** A stream of a call. */
export interface StreamVitals {
  readonly functionId: string
  readonly peer: ActorRef
  /** This actor's side of the call. */
  readonly role: 'caller' | 'callee'
  readonly since: number
  readonly itemsSent: number
  readonly itemsReceived: number
  /** How much more this actor may send before the receiver grants new credit. */
  readonly credit: { readonly items: number; readonly bytes: number }
  /** Items received but not yet consumed. */
  readonly queued: number
}
