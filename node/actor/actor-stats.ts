/**
 * An actor's counters since its start, returned by `currentActor().stats()` and `portal.stats()`. They are a consistent
 * snapshot, and can be sent or stored as JSON.
 *
 * @example
 * ```ts
 * const { served, functions } = await portal.stats()
 * console.log(`${served.inFlight} calls under way, half of them done within ${served.latency.p50Us} µs`)
 * for (const { id, failed } of functions) if (failed > 0) console.log(`${id} failed ${failed} times`)
 * ```
 */
export interface ActorStats {
  /** The actor's start, in milliseconds since the epoch. */
  readonly since: number
  /** Milliseconds from the start to this snapshot. */
  readonly uptimeMs: number
  /** Incoming calls, including streams and contexts. */
  readonly served: CallStats
  /** Outgoing calls, including calls to this actor itself. */
  readonly made: CallStats
  /** One entry per function that has been called. After 512 functions, the entry `*` covers the rest. */
  readonly functions: readonly FunctionStats[]
  /** Bytes of calls and their streams, before encryption. */
  readonly bytes: { readonly received: number; readonly sent: number }
  readonly streams: {
    /** Streams open now, for both incoming and outgoing calls. */
    readonly open: number
    readonly itemsReceived: number
    readonly itemsSent: number
    /** Items that wait for their consumers, also in streams that have ended. */
    readonly queued: number
  }
  readonly refused: {
    /** Calls rejected without running: not exposed, of the wrong kind, or over a limit. */
    readonly calls: number
    /** Streams rejected by a limit. */
    readonly streams: number
    /** Invalid trace contexts on incoming calls. The calls still ran. */
    readonly traces: number
    /** Protocol violations by peers. */
    readonly protocolErrors: number
    /** Disconnections for repeated protocol violations. */
    readonly peersDropped: number
  }
}

/** Call counts by outcome. `started` is the sum of the other counts. */
export interface CallStats {
  readonly started: number
  readonly succeeded: number
  /** Ended with an error, the death of the other actor included. */
  readonly failed: number
  /** Ended by a cancel or a deadline. */
  readonly cancelled: number
  readonly inFlight: number
  readonly latency: Latency
}

/** Counters of incoming calls to one exposed function. */
export interface FunctionStats extends Omit<CallStats, 'latency'> {
  /** `namespace#name`. */
  readonly id: string
  readonly kind: 'value' | 'stream'
  readonly latency: Omit<Latency, 'buckets'>
}

/**
 * Call durations in microseconds. An incoming call is timed from its arrival to its reply, or to the end of its stream.
 * An outgoing call is timed until it settles.
 *
 * Values are accurate to 1/64, or to 1 µs below 32 µs, and are capped at 71 minutes.
 */
export interface Latency {
  readonly count: number
  readonly meanUs: number
  readonly p50Us: number
  readonly p90Us: number
  readonly p99Us: number
  readonly maxUs: number
  /** The non-empty histogram buckets in ascending order. Add these up to combine several actors. */
  readonly buckets: readonly (readonly [fromUs: number, count: number])[]
}
