import type { CallStats } from '../node/actor/actor-stats.ts'
import { type DeployStats, INSTANCE_STATES, readDeployStats } from './deploy-stats.ts'
import type { EntityStats, QueueFigures } from './entity-stats.ts'
import { type LiveStats, readLiveStats } from './live-stats.ts'
import type { PatternStats } from './pattern-stats.ts'
import { readEntities } from './read-entities.ts'
import type { ActorReading, ActorTotals } from './reading.ts'

/** The labels of a series, apart from those that identify the actor. */
export type MetricLabels = Readonly<Record<string, string>>
type Series = readonly (readonly [value: number, labels?: MetricLabels])[]

/** The definition of a metric. Names and units are public and must not change. */
export interface Metric {
  readonly name: string
  /** A UCUM unit: `By`, `s`, or the counted thing in braces. */
  readonly unit: string
  readonly description: string
  /** A counter never decreases during an actor's life. */
  readonly kind: 'counter' | 'gauge'
  /** Whether its series come and go. One that has gone counts as 0. */
  readonly isSparse?: boolean
  /** Whether a sparse series is missing only because its value could not be read. It then does not count as 0. */
  readonly isUnknown?: (reading: ActorReading, labels: MetricLabels | undefined) => boolean
  readonly read: (reading: ActorReading) => Series
}

/** Functions with their own series, per actor. Later ones are summed as `*`. @limit Internal */
export const MAX_MEASURED_FUNCTIONS = 500

/** Calls per second from which a hot key has a series. Otherwise an even load would add new series at each scrape. */
const MIN_HOT_KEY_RATE = 1

const OUTCOMES = ['succeeded', 'failed', 'cancelled'] as const

/** All metrics but the latencies of calls. */
export const METRICS: readonly Metric[] = [
  counter('greenroom.server.calls', '{call}', 'Completed incoming calls, by function and outcome', callsByFunction),
  gauge('greenroom.server.calls.in_flight', '{call}', 'Incoming calls in progress', ({ stats }) => [
    [stats.served.inFlight],
  ]),
  counter('greenroom.client.calls', '{call}', 'Completed outgoing calls, by outcome', ({ stats }) =>
    OUTCOMES.map((outcome) => [stats.made[outcome], { outcome }]),
  ),
  gauge('greenroom.client.calls.in_flight', '{call}', 'Outgoing calls in progress', ({ stats }) => [
    [stats.made.inFlight],
  ]),
  counter('greenroom.refused', '{refusal}', 'Calls, streams and traces that were refused', ({ stats: { refused } }) => [
    [refused.calls, { what: 'calls' }],
    [refused.streams, { what: 'streams' }],
    [refused.traces, { what: 'traces' }],
  ]),
  counter('greenroom.protocol_errors', '{error}', 'Protocol violations by peers', ({ stats }) => [
    [stats.refused.protocolErrors],
  ]),
  counter('greenroom.peers.dropped', '{peer}', 'Peers dropped for repeated violations', ({ stats }) => [
    [stats.refused.peersDropped],
  ]),
  counter('greenroom.io', 'By', 'Bytes of calls and their streams, before encryption', ({ stats: { bytes } }) => [
    [bytes.received, { direction: 'received' }],
    [bytes.sent, { direction: 'sent' }],
  ]),
  gauge('greenroom.streams', '{stream}', 'Open streams of calls', ({ stats }) => [[stats.streams.open]]),
  counter('greenroom.stream.items', '{item}', 'Items of streams', ({ stats: { streams } }) => [
    [streams.itemsReceived, { direction: 'received' }],
    [streams.itemsSent, { direction: 'sent' }],
  ]),
  gauge('greenroom.stream.credit.items', '{item}', 'Items that open streams may still send', total('creditItems')),
  gauge('greenroom.stream.credit.bytes', 'By', 'Bytes that open streams may still send', total('creditBytes')),
  gauge('greenroom.stream.queued', '{item}', 'Items that wait here for their consumer', ({ stats }) => [
    [stats.streams.queued],
  ]),
  gauge('greenroom.connections', '{connection}', 'Open connections', total('connections')),
  gauge('greenroom.relay.circuits', '{connection}', 'Connections that it relays for others', total('circuits')),
  counter('greenroom.discovery.messages', '{message}', 'Discovery messages', ({ discovery: { counters } }) =>
    trafficOf(counters, ''),
  ),
  counter('greenroom.discovery.io', 'By', 'Discovery traffic', ({ discovery: { counters } }) =>
    trafficOf(counters, 'Bytes'),
  ),
  counter('greenroom.discovery.refused', '{message}', 'Invalid or excess discovery messages', ({ discovery }) => [
    [counted(discovery, 'refusedMessages'), { why: 'bad' }],
    [counted(discovery, 'excessMessages'), { why: 'excess' }],
  ]),
  counter('greenroom.probes', '{probe}', 'Probes of other roots', ({ discovery }) => [
    [counted(discovery, 'acks'), { outcome: 'answered' }],
    [counted(discovery, 'missed'), { outcome: 'missed' }],
  ]),
  counter('greenroom.suspicions', '{suspicion}', 'Roots that this one has suspected', discoveryCounter('suspicions')),
  counter(
    'greenroom.suspicions.refuted',
    '{suspicion}',
    'Suspicions that were refuted',
    discoveryCounter('falseSuspicions'),
  ),
  counter('greenroom.verdicts', '{verdict}', 'Roots that this one has declared dead', discoveryCounter('verdicts')),
  counter('greenroom.elections', '{election}', 'Elections that this actor has stood in', discoveryCounter('elections')),
  gauge('greenroom.election.term', '{term}', 'The highest term that is known', ({ discovery }) => [[discovery.term]]),
  gauge('greenroom.arbiter', '1', 'Whether this actor is the arbiter', ({ discovery }) => [
    [discovery.isArbiter ? 1 : 0],
  ]),
  gauge('greenroom.mesh.actors', '{actor}', 'Live actors that are known, itself included', ({ discovery }) => [
    [discovery.roots, { kind: 'root' }],
    [discovery.actors - discovery.roots, { kind: 'child' }],
  ]),
  gauge('greenroom.neighbours', '{actor}', 'Neighbours whose discovery stream is up', ({ discovery }) => [
    [discovery.links],
  ]),
  gauge('greenroom.children', '{actor}', 'Actors and tasks in open nurseries, by state', ({ children }) => [
    [children.starting, { state: 'starting' }],
    [children.running, { state: 'running' }],
    [children.restarting, { state: 'restarting' }],
  ]),
  counter('greenroom.restarts', '{restart}', 'Restarts of children', ({ children }) => [[children.restarts]]),
  gauge('greenroom.event_loop.utilization', '1', 'Share of time that the event loop was busy', ({ eventLoop }) => [
    [eventLoop.utilization],
  ]),
  gauge('greenroom.event_loop.delay', 's', 'Event loop delay since the last reading', ({ eventLoop }) =>
    eventLoop.delayMs === null
      ? []
      : [
          [eventLoop.delayMs.p50 / 1_000, { quantile: '0.5' }],
          [eventLoop.delayMs.p99 / 1_000, { quantile: '0.99' }],
          [eventLoop.delayMs.max / 1_000, { quantile: '1' }],
        ],
  ),
  counter('greenroom.cpu.time', 's', 'CPU time', ({ cpu }) => [
    [cpu.userMs / 1_000, { mode: 'user' }],
    [cpu.systemMs / 1_000, { mode: 'system' }],
  ]),
  gauge('greenroom.memory', 'By', 'Memory of the process, and the heap of the actor', ({ memory }) => [
    [memory.rssBytes, { kind: 'rss' }],
    [memory.heapUsedBytes, { kind: 'heap_used' }],
    [memory.heapTotalBytes, { kind: 'heap_total' }],
    [memory.externalBytes, { kind: 'external' }],
  ]),
  gauge('greenroom.uptime', 's', 'Time since the actor started', ({ at, startedAt }) => [
    [Math.max(0, at - startedAt) / 1_000],
  ]),
  gauge('greenroom.pool.workers', '{actor}', 'Workers of a pool', figures('pool', ['workers'])),
  gauge(
    'greenroom.pool.tasks.pending',
    '{task}',
    'Unfinished tasks of a pool',
    figures('pool', ['running', 'queued'], 'state'),
  ),
  counter(
    'greenroom.pool.tasks',
    '{task}',
    'Finished tasks of a pool',
    figures('pool', ['succeeded', 'failed'], 'outcome'),
  ),
  counter('greenroom.pool.retries', '{task}', 'Tasks that were sent again', figures('pool', ['retried'])),
  counter('greenroom.pool.replacements', '{actor}', 'Workers that died or were killed', figures('pool', ['replaced'])),
  gauge(
    'greenroom.service.members',
    '{actor}',
    'Members of a service that this actor calls',
    figures('service', ['members']),
  ),
  gauge(
    'greenroom.service.members.avoided',
    '{actor}',
    'Members that are passed over because they fail',
    figures('service', ['avoided']),
  ),
  gauge(
    'greenroom.service.calls.pending',
    '{call}',
    'Unfinished calls to a service',
    figures('service', ['running', 'queued'], 'state'),
  ),
  counter(
    'greenroom.service.calls',
    '{call}',
    'Finished calls to a service',
    figures('service', ['succeeded', 'failed'], 'outcome'),
  ),
  counter('greenroom.service.retries', '{call}', 'Calls that were sent again', figures('service', ['retried'])),
  gauge(
    'greenroom.topic.subscribers',
    '{subscription}',
    'Open subscriptions in this actor',
    figures('topic', ['subscribers']),
  ),
  gauge(
    'greenroom.topic.queued',
    '{message}',
    'Messages that subscribers have yet to read',
    figures('topic', ['queued']),
  ),
  counter(
    'greenroom.topic.messages',
    '{message}',
    'Messages of a topic',
    figures('topic', ['published', 'delivered', 'lost'], 'what'),
  ),
  gauge('greenroom.sharded.shards', '{shard}', 'Shards that this actor owns', live('keys', 'shards')),
  gauge('greenroom.sharded.keys.open', '{key}', 'Open keys of those shards', live('keys', 'openKeys')),
  gauge('greenroom.sharded.keys.closed', '{key}', 'Closed keys whose state is kept', live('keys', 'closedKeys')),
  gauge('greenroom.sharded.size', 'By', 'The state of the closed keys', live('keys', 'bytes')),
  counter('greenroom.sharded.moves', '{shard}', 'Shards that came with their state', live('keys', 'moves')),
  counter('greenroom.sharded.losses', '{shard}', 'Shards that came without their state', live('keys', 'losses')),
  gauge('greenroom.presence.entries', '{entry}', 'Entries that this actor has added', live('presence', 'entries')),
  gauge('greenroom.presence.size', 'By', 'Keys and values that this actor has added', live('presence', 'bytes')),
  gauge('greenroom.map.entries', '{entry}', 'Entries of a map that this actor keeps', live('map', 'entries')),
  gauge('greenroom.map.size', 'By', 'Keys and values of a map that this actor keeps', live('map', 'bytes')),
  counter(
    'greenroom.entity.calls',
    '{call}',
    'Finished calls to entities',
    byKind(({ succeeded, failed }) => [
      [succeeded, { outcome: 'succeeded' }],
      [failed, { outcome: 'failed' }],
    ]),
  ),
  counter(
    'greenroom.entity.repeats',
    '{call}',
    'Calls that were sent back to be repeated',
    byKind(({ repeated }) => [[repeated]]),
  ),
  counter(
    'greenroom.entity.timers.fired',
    '{timer}',
    'Timers and sends that have taken effect',
    byKind(({ timersFired }) => [[timersFired]]),
  ),
  gauge(
    'greenroom.entity.timers.failing',
    '{timer}',
    'Timers and sends that wait for another attempt',
    byKind(({ failingTimers }) => [[failingTimers]]),
  ),
  counter(
    'greenroom.entity.timers.failed',
    '{attempt}',
    'Attempts of timers and sends that have failed',
    byKind(({ timersFailed }) => [[timersFailed]]),
  ),
  counter(
    'greenroom.entity.timers.refused',
    '{run}',
    'Runs of timers and sends whose commit was refused',
    byKind(({ timersRefused }) => [[timersRefused]]),
  ),
  gauge(
    'greenroom.entity.timers.parked',
    '{timer}',
    'Timers and sends that have used up their attempts',
    byKind(({ parkedTimers }) => [[parkedTimers]]),
  ),
  gauge(
    'greenroom.workflow.runs.running',
    '{run}',
    'Runs of a workflow that are at work',
    byKind(({ runs }) => (runs === undefined ? [] : [[runs.running]])),
  ),
  gauge(
    'greenroom.workflow.runs.stuck',
    '{run}',
    'Runs that no code fits, or that keep crashing',
    byKind(({ runs }) => (runs === undefined ? [] : [[runs.stuck]])),
  ),
  counter(
    'greenroom.workflow.runs.ended',
    '{run}',
    'Runs whose functions have ended',
    byKind(({ runs }) =>
      runs === undefined
        ? []
        : (['done', 'failed', 'cancelled'] as const).map((outcome) => [runs[outcome], { outcome }]),
    ),
  ),
  queueGauge('greenroom.workflow.queue.depth', '{run}', 'Runs that are queued', ({ depth }) => depth),
  queueGauge(
    'greenroom.workflow.queue.age',
    's',
    'How long the oldest queued run has been in the queue',
    ({ oldestMs }) => (oldestMs === undefined ? undefined : oldestMs / 1_000),
  ),
  queueGauge(
    'greenroom.workflow.queue.paused',
    '{pause}',
    '1 while the whole workflow is paused, else 0',
    ({ pauses }) => pauses && Number(pauses.isAll),
  ),
  queueGauge(
    'greenroom.workflow.queue.paused_tenants',
    '{tenant}',
    'Tenants that are paused by name',
    ({ pauses }) => pauses?.tenantCount,
  ),
  gauge(
    'greenroom.entity.timers.running',
    '{key}',
    'Keys whose timer or send is running',
    byKind(({ runningTimers }) => [[runningTimers]]),
  ),
  gauge(
    'greenroom.entity.timers.waiting',
    '{timer}',
    'Timers and sends that are due and wait for their turn',
    byKind(({ waitingTimers }) => [[waitingTimers]]),
  ),
  gauge(
    'greenroom.entity.timers.delay',
    's',
    'How long the oldest waiting timer or send has been due',
    byKind(({ timerDelayMs }) => [[timerDelayMs / 1_000]]),
  ),
  gauge(
    'greenroom.entity.schedule.next',
    's',
    'The next time of a schedule, since 1970',
    byKind(({ schedules }) => schedules.map(({ name, next }) => [next / 1_000, { schedule: name }])),
  ),
  counter(
    'greenroom.entity.schedule.skipped',
    '{time}',
    'Times of a schedule that were left out, because its last run was unfinished',
    byKind(({ schedules }) => schedules.map(({ name, skipped }) => [skipped, { schedule: name }])),
  ),
  gauge(
    'greenroom.entity.store.problems',
    '{problem}',
    '1 while the replica cannot use its store, else 0',
    byKind(({ storeProblem }) => [[storeProblem === undefined ? 0 : 1]]),
  ),
  gauge(
    'greenroom.entity.store.warnings',
    '{warning}',
    'Reasons why a store that works needs attention',
    byKind(({ storeWarnings = [] }) => [[storeWarnings.length]]),
  ),
  gauge(
    'greenroom.entity.keys.active',
    '{key}',
    'Keys that have a call now',
    byKind(({ active }) => [[active]]),
  ),
  {
    ...gauge(
      'greenroom.entity.hot_key.rate',
      '{call}/s',
      'Calls per second to the busiest keys',
      byKind(({ hotKeys }) =>
        hotKeys
          .filter(({ callsPerSecond }) => callsPerSecond >= MIN_HOT_KEY_RATE)
          .map(({ key, callsPerSecond }) => [callsPerSecond, { key }]),
      ),
    ),
    isSparse: true,
  },
  {
    ...gauge(
      'greenroom.deployment.release',
      '{release}',
      'The number of the release that this host runs',
      byDeployment(({ release }) => (release === undefined ? [] : [[release.number, { version: release.version }]])),
    ),
    isSparse: true,
  },
  {
    ...gauge(
      'greenroom.deployment.instances',
      '{instance}',
      "This host's instances of a deployment, by state",
      byDeployment(({ instances }) =>
        INSTANCE_STATES.map((state) => [instances.filter((one) => one === state).length, { state }]),
      ),
    ),
    isSparse: true,
  },
  counter(
    'greenroom.deployment.reverts',
    '{revert}',
    'Returns of this host from a release that has failed its trial',
    byDeployment(({ reverts }) => [[reverts]]),
  ),
  gauge(
    'greenroom.host.disk',
    'By',
    "The disk of a host's state directory",
    ofHost(({ disk }) =>
      disk === undefined
        ? []
        : [
            [disk.freeBytes, { kind: 'free' }],
            [disk.totalBytes, { kind: 'total' }],
          ],
    ),
  ),
  gauge(
    'greenroom.host.package.replaced',
    '1',
    '1 if another build of greenroom was installed while the root ran, else 0',
    ofHost(({ isPackageReplaced }) => [[Number(isPackageReplaced)]]),
  ),
]

function counter(name: string, unit: string, description: string, read: Metric['read']): Metric {
  return { name, unit, description, kind: 'counter', read }
}

function gauge(name: string, unit: string, description: string, read: Metric['read']): Metric {
  return { name, unit, description, kind: 'gauge', read }
}

function total(field: Exclude<keyof ActorTotals, 'patterns'>): Metric['read'] {
  return ({ totals }) => (totals === undefined ? [] : [[totals[field]]])
}

/** Reads figures of each pool, service or topic. `label` tells several figures of one metric apart. */
function figures<Kind extends PatternStats['kind']>(
  kind: Kind,
  fields: readonly (keyof Extract<PatternStats, { kind: Kind }> & string)[],
  label?: string,
): Metric['read'] {
  return ({ totals }) =>
    (totals?.patterns ?? [])
      .filter((one): one is Extract<PatternStats, { kind: Kind }> => one.kind === kind)
      .flatMap((one) =>
        fields.map((field) => {
          const labels = { [kind]: one.name, ...(label === undefined ? {} : { [label]: field }) }
          return [Number(one[field]), labels] as const
        }),
      )
}

/** Reads a figure of each sharded kind, presence or map. */
function live<Type extends LiveStats['type']>(
  type: Type,
  field: keyof Extract<LiveStats, { type: Type }>,
): Metric['read'] {
  return (reading) =>
    readLiveStats(reading)
      .filter((one): one is Extract<LiveStats, { type: Type }> => one.type === type)
      .map((one) => [Number(one[field]), { [type === 'keys' ? 'kind' : type]: one.name }])
}

/** Reads series of each kind of entity that an actor serves. */
function byKind(read: (stats: EntityStats) => Series): Metric['read'] {
  return (reading) =>
    readEntities(reading).flatMap((one) =>
      read(one).map(([value, labels]) => [value, { kind: one.kind, ...labels }] as const),
    )
}

/** A figure of a workflow's queue. It is sparse, because the replica that reports a queue changes. */
function queueGauge(
  name: string,
  unit: string,
  description: string,
  read: (queue: QueueFigures) => number | undefined,
): Metric {
  const series = byKind(({ runs }) => {
    const value = runs?.queue && read(runs.queue)
    return value === undefined ? [] : [[value]]
  })
  const isUnknown: Metric['isUnknown'] = (reading, labels) => {
    const stats = readEntities(reading).find(({ kind }) => kind === labels?.['kind'])
    return (stats?.runs?.queue ?? stats?.storeProblem) !== undefined
  }
  return { ...gauge(name, unit, description, series), isSparse: true, isUnknown }
}

/** Reads series of a root that takes deployments. */
function ofHost(read: (stats: DeployStats) => Series): Metric['read'] {
  return (reading) => {
    const stats = readDeployStats(reading)
    return stats === undefined ? [] : read(stats)
  }
}

function byDeployment(read: (stats: DeployStats['deployments'][number]) => Series): Metric['read'] {
  return ofHost(({ deployments }) =>
    deployments.flatMap((one) =>
      read(one).map(([value, labels]) => [value, { deployment: one.name, ...labels }] as const),
    ),
  )
}

/** Calls by function and outcome. Together with `*`, the series add up to all calls. */
function callsByFunction({ stats: { served, functions } }: ActorReading): Series {
  // The list only grows at its end. So no function moves into or out of `*`, which would make a counter fall.
  const shown = functions.filter(({ id }) => id !== '*').slice(0, MAX_MEASURED_FUNCTIONS)
  const rest = (outcome: (typeof OUTCOMES)[number]): number => served[outcome] - sum(shown, (one) => one[outcome])
  return [
    ...shown.flatMap(({ id, ...calls }) =>
      OUTCOMES.map((outcome) => [calls[outcome], { function: id, outcome }] as const),
    ),
    ...OUTCOMES.map((outcome) => [Math.max(0, rest(outcome)), { function: '*', outcome }] as const),
  ]
}

function trafficOf(counters: Readonly<Record<string, number>>, what: '' | 'Bytes'): Series {
  return (['gossip', 'neighbour'] as const).flatMap((via) =>
    (['received', 'sent'] as const).map((direction) => {
      const name = `${via}${direction === 'sent' ? 'Sent' : 'Received'}${what}`
      return [counters[name] ?? 0, { via, direction }] as const
    }),
  )
}

function discoveryCounter(name: string): Metric['read'] {
  return ({ discovery }) => [[counted(discovery, name)]]
}

function counted({ counters }: ActorReading['discovery'], name: string): number {
  return counters[name] ?? 0
}

function sum<T>(list: readonly T[], valueOf: (one: T) => number): number {
  return list.reduce((all, one) => all + valueOf(one), 0)
}

/** Upper bounds of the latency buckets, in seconds. An overflow bucket follows the last one. */
export const LATENCY_BOUNDS: readonly number[] = [
  0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
]

/** The histograms of call latency. */
export const LATENCIES = [
  {
    name: 'greenroom.server.call.duration',
    description: 'Duration of incoming calls, including their streams',
    of: ({ stats }: ActorReading): CallStats => stats.served,
  },
  {
    name: 'greenroom.client.call.duration',
    description: 'Duration of outgoing calls',
    of: ({ stats }: ActorReading): CallStats => stats.made,
  },
] as const

/** Returns non-cumulative counts for {@link LATENCY_BOUNDS} and the overflow bucket. `sum` and `max` are in seconds. */
export function bucketsOf({ latency }: CallStats): { counts: number[]; sum: number; count: number; max: number } {
  const counts = Array<number>(LATENCY_BOUNDS.length + 1).fill(0)
  for (const [fromUs, count] of latency.buckets) {
    const at = LATENCY_BOUNDS.findIndex((bound) => fromUs <= bound * 1e6)
    counts[at < 0 ? LATENCY_BOUNDS.length : at]! += count
  }
  // The true sum is whole microseconds. A rounding error could make it fall.
  const sumUs = Math.round(latency.meanUs * latency.count)
  return { counts, sum: sumUs / 1e6, count: latency.count, max: latency.maxUs / 1e6 }
}
