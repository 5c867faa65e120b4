import type { ActorStats, Latency } from '../../../index.ts'
import type { ActorVitals, PatternStats } from '../../../observe.ts'

/** Minimum milliseconds between two readings for computing rates. */
export const MIN_RATE_MS = 50

/** An actor's per-second rates between two readings. */
export interface Rates {
  /** Milliseconds between them. */
  readonly overMs: number
  readonly served: number
  readonly made: number
  /** Failed calls, both incoming and outgoing. */
  readonly failed: number
  readonly bytesIn: number
  readonly bytesOut: number
  readonly itemsIn: number
  readonly itemsOut: number
  /** Latency of incoming calls. */
  readonly latency: LatencyBetween | null
  /** Completed tasks, calls or messages of each pool, service and topic, by {@link patternKey}. */
  readonly patterns: Readonly<Record<string, number>>
  readonly traffic: NonNullable<ActorVitals['traffic']>
  /** The first of the two readings, from which a feature computes the rates of its own counters. */
  readonly before: ActorVitals
}

/** Undefined when the readings are too close, or the actor restarted in between. */
export function ratesBetween(before: ActorVitals, after: ActorVitals): Rates | undefined {
  const [a, b] = [before.stats, after.stats]
  const overMs = b.uptimeMs - a.uptimeMs
  if (a.since !== b.since || overMs < MIN_RATE_MS) return undefined
  const perSecond = (read: (stats: ActorStats) => number): number => (Math.max(0, read(b) - read(a)) * 1_000) / overMs
  return {
    overMs,
    served: perSecond(({ served }) => served.started),
    made: perSecond(({ made }) => made.started),
    failed: perSecond(({ served, made }) => served.failed + made.failed),
    bytesIn: perSecond(({ bytes }) => bytes.received),
    bytesOut: perSecond(({ bytes }) => bytes.sent),
    itemsIn: perSecond(({ streams }) => streams.itemsReceived),
    itemsOut: perSecond(({ streams }) => streams.itemsSent),
    latency: latencyBetween(a.served.latency, b.served.latency),
    patterns: patternRates(before, after, overMs),
    traffic: trafficRates(before, after, overMs),
    before,
  }
}

export function patternKey({ kind, name }: PatternStats): string {
  return `${kind} ${name}`
}

/** Finished tasks or calls. For a topic, messages published plus messages delivered. */
export function completedBy(figures: PatternStats): number {
  return figures.kind === 'topic' ? figures.published + figures.delivered : figures.succeeded + figures.failed
}

function patternRates(before: ActorVitals, after: ActorVitals, overMs: number): Rates['patterns'] {
  const counted = new Map(before.patterns.map((one) => [patternKey(one), completedBy(one)]))
  const rates: Record<string, number> = {}
  for (const one of after.patterns) {
    const key = patternKey(one)
    rates[key] = (Math.max(0, completedBy(one) - (counted.get(key) ?? 0)) * 1_000) / overMs
  }
  return rates
}

function trafficRates(before: ActorVitals, after: ActorVitals, overMs: number): Rates['traffic'] {
  const counted = new Map(before.traffic.map((one) => [one.root, one]))
  return after.traffic.map((one) => {
    const rate = (field: 'calls' | 'bytesSent' | 'bytesReceived'): number =>
      (Math.max(0, one[field] - (counted.get(one.root)?.[field] ?? 0)) * 1_000) / overMs
    return { root: one.root, calls: rate('calls'), bytesSent: rate('bytesSent'), bytesReceived: rate('bytesReceived') }
  })
}

/** How long the calls took that ended between two readings of the same counters, in microseconds. */
export interface LatencyBetween {
  readonly count: number
  readonly p50Us: number
  readonly p99Us: number
}

type Buckets = Pick<Latency, 'buckets'>

/** Null when no call ended in between, or the counters were reset. */
export function latencyBetween(before: Buckets, after: Buckets): LatencyBetween | null {
  const counted = new Map(before.buckets)
  const between = after.buckets.map(([from, count]) => [from, count - (counted.get(from) ?? 0)] as const)
  const count = between.reduce((sum, [, one]) => sum + one, 0)
  if (count <= 0 || between.some(([, one]) => one < 0)) return null
  const at = (share: number): number => {
    let seen = 0
    for (const [from, one] of between) {
      seen += one
      if (seen >= share * count) return from
    }
    return 0
  }
  return { count, p50Us: at(0.5), p99Us: at(0.99) }
}
