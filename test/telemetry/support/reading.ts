import type { ActorStats, FunctionStats } from '../../../node/actor/actor-stats.ts'
import { CallCounter } from '../../../rpc/stats/stats.ts'
import type { ActorReading } from '../../../telemetry/reading.ts'

/** How an actor is that has served calls of some functions, each as often as it says and each in a millisecond. */
export function readingOf(name: string, calls: Readonly<Record<string, number>>): ActorReading {
  const all = new CallCounter()
  const functions = Object.entries(calls).map(([id, times]): FunctionStats => {
    const counter = new CallCounter()
    for (let i = 0; i < times; i++) {
      counter.begin()
      counter.end(i % 10 === 9 ? 'failed' : 'succeeded')
      counter.latency.record(1_000)
    }
    all.add(counter)
    return { id, kind: 'value', ...counter.read() }
  })
  const stats: ActorStats = {
    since: 0,
    uptimeMs: 0,
    served: all.read(),
    made: new CallCounter().read(),
    functions,
    bytes: { received: 1, sent: 2 },
    streams: { open: 1, itemsReceived: 3, itemsSent: 4, queued: 3 },
    refused: { calls: 5, streams: 6, traces: 7, protocolErrors: 8, peersDropped: 9 },
  }
  return {
    name,
    id: `id-of-${name}`,
    at: 20_000,
    startedAt: 10_000,
    memory: { rssBytes: 1, heapUsedBytes: 2, heapTotalBytes: 3, externalBytes: 4 },
    cpu: { userMs: 1_500, systemMs: 500, share: 0.1 },
    eventLoop: { utilization: 0.25, delayMs: { p50: 1, p99: 2, max: 3 } },
    stats,
    discovery: {
      links: 2,
      actors: 5,
      roots: 2,
      term: 7,
      isArbiter: true,
      counters: { acks: 11, missed: 1, suspicions: 2, elections: 3, gossipSent: 4, neighbourReceivedBytes: 500 },
    },
    totals: {
      connections: 2,
      circuits: 0,
      creditItems: 30,
      creditBytes: 300,
      patterns: [
        {
          kind: 'pool',
          name: 'thumbs',
          workers: 4,
          running: 3,
          queued: 7,
          succeeded: 90,
          failed: 2,
          retried: 1,
          replaced: 1,
        },
        {
          kind: 'service',
          name: 'shop',
          members: 3,
          avoided: 1,
          running: 5,
          queued: 0,
          succeeded: 40,
          failed: 6,
          retried: 2,
        },
        { kind: 'topic', name: 'prices', subscribers: 2, queued: 8, published: 10, delivered: 20, lost: 9 },
      ],
    },
    live: [
      { type: 'keys', name: 'rooms', shards: 64, openKeys: 3, closedKeys: 2, bytes: 20, moves: 1, losses: 0 },
      { type: 'presence', name: 'online', entries: 2, bytes: 30 },
      { type: 'map', name: 'flags', entries: 1, bytes: 5 },
    ],
    deploy: {
      disk: { freeBytes: 5, totalBytes: 10 },
      isPackageReplaced: false,
      deployments: [
        { name: 'shop', release: { number: 3, version: '3c22dd73e543' }, instances: ['running'], reverts: 1 },
      ],
    },
    entities: [
      {
        kind: 'cart',
        store: 'memory:',
        stateVersion: 0,
        heldKeys: [],
        active: 3,
        succeeded: 70,
        failed: 4,
        repeated: 5,
        timersFired: 6,
        failingTimers: 1,
        timersFailed: 7,
        timersRefused: 9,
        parkedTimers: 2,
        runningTimers: 3,
        waitingTimers: 8,
        timerDelayMs: 1_500,
        schedules: [
          {
            name: 'report',
            cron: '0 3 * * *',
            timeZone: 'UTC',
            key: 'all',
            next: 97_200_000,
            overlap: 'skip',
            skipped: 4,
            overlaps: 0,
          },
        ],
        failures: [{ key: 'ada', name: 'expire', attempts: 2, isParked: false, error: 'no till' }],
        runs: {
          running: 1,
          done: 2,
          failed: 0,
          cancelled: 0,
          stuck: 1,
          problems: [],
          queue: { depth: 3, oldestMs: 1_500, pauses: { isAll: false, tenantCount: 1, tenants: ['acme'] } },
        },
        hotKeys: [
          { key: 'ada', callsPerSecond: 12.5 },
          { key: 'bob', callsPerSecond: 0.1 },
        ],
      },
    ],
    children: { starting: 1, running: 2, restarting: 3, restarts: 4 },
  }
}
