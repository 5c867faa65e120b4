import { readFileSync } from 'node:fs'
import { MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics'
import { describe, expect, test } from 'vitest'
import { openIdentity } from '../../node/network/security/identity.ts'
import { startNetwork } from '../../node/network/network.ts'
import { CallCounter } from '../../rpc/stats/stats.ts'
import type { EntityStats, QueueFigures } from '../../telemetry/entity-stats.ts'
import { observeActor } from '../../telemetry/instruments.ts'
import { type Libp2pMetrics, libp2pMetrics } from '../../telemetry/libp2p-metrics.ts'
import { bucketsOf, LATENCIES, LATENCY_BOUNDS, MAX_MEASURED_FUNCTIONS, METRICS } from '../../telemetry/metrics.ts'
import { prometheusText } from '../../telemetry/prometheus-text.ts'
import type { ActorReading } from '../../telemetry/reading.ts'
import { readingOf } from './support/reading.ts'

/** The samples of a text: each line as its name with labels, and its value. */
function samplesOf(text: string): Map<string, number> {
  const lines = text.split('\n').filter((line) => line !== '' && !line.startsWith('#'))
  return new Map(
    lines.map((line) => {
      const [, series = '', value = ''] = /^([a-z_0-9]+(?:\{.*\})?) ([-+\w.]+)$/.exec(line) ?? []
      return [series === '' ? line : series, Number(value)]
    }),
  )
}

describe('the text for Prometheus', () => {
  const text = prometheusText([readingOf('alice', { 'film#hi': 20, 'film#cut': 5 }), readingOf('bo"b\n', {})], 3)
  const samples = samplesOf(text)
  const alice = 'actor="alice",actor_id="of-alice"'
  const bob = String.raw`actor="bo\"b\n"`

  test('has every metric once, with its help and type, and every actor in it', () => {
    const types = [...text.matchAll(/^# TYPE (\S+) (\w+)$/gm)].map(([, name, type]) => `${name} ${type}`)
    const plain = METRICS.map(({ name, kind }) => {
      const flat = name.replaceAll('.', '_')
      return kind === 'counter' ? `${flat}_total counter` : `${flat} gauge`
    })
    const latencies = LATENCIES.map(({ name }) => `${name.replaceAll('.', '_')} histogram`)
    expect(types).toEqual([...plain, ...latencies, 'greenroom_scrape_silent gauge'])
    for (const type of [...plain, ...latencies]) {
      const name = type.split(' ')[0]!
      expect(text).toMatch(new RegExp(`^${name}(_count)?\\{${alice}[,}]`, 'm'))
      expect(text).toContain(`${name}${type.endsWith('m') ? '_count' : ''}{${bob}`)
    }
    expect(samples.get('greenroom_scrape_silent')).toBe(3)
  })

  test('counts calls by function and outcome', () => {
    const calls = (fn: string, outcome: string): number | undefined =>
      samples.get(`greenroom_server_calls_total{${alice},function="${fn}",outcome="${outcome}"}`)
    expect(calls('film#hi', 'succeeded')).toBe(18)
    expect(calls('film#hi', 'failed')).toBe(2)
    expect(calls('film#cut', 'succeeded')).toBe(5)
    expect(calls('*', 'succeeded')).toBe(0)
  })

  test('labels the figures of pools, services and topics with their names', () => {
    expect(samples.get(`greenroom_pool_tasks_pending{${alice},pool="thumbs",state="queued"}`)).toBe(7)
    expect(samples.get(`greenroom_service_members{${alice},service="shop"}`)).toBe(3)
    expect(samples.get(`greenroom_topic_messages_total{${alice},topic="prices",what="lost"}`)).toBe(9)
  })

  const entitySamples = (reading: ActorReading): [string, number][] =>
    [...samplesOf(prometheusText([reading], 0))]
      .filter(([series]) => series.startsWith('greenroom_entity_'))
      .map(([series, value]) => [series.replace('greenroom_entity_', '').replace(`${alice},`, ''), value])

  test('has the figures of each kind of entity, and a series only for keys that are busy', () => {
    expect(entitySamples(readingOf('alice', {}))).toEqual([
      ['calls_total{kind="cart",outcome="succeeded"}', 70],
      ['calls_total{kind="cart",outcome="failed"}', 4],
      ['repeats_total{kind="cart"}', 5],
      ['timers_fired_total{kind="cart"}', 6],
      ['timers_failing{kind="cart"}', 1],
      ['timers_failed_total{kind="cart"}', 7],
      ['timers_refused_total{kind="cart"}', 9],
      ['timers_parked{kind="cart"}', 2],
      ['timers_running{kind="cart"}', 3],
      ['timers_waiting{kind="cart"}', 8],
      ['timers_delay{kind="cart"}', 1.5],
      ['schedule_next{kind="cart",schedule="report"}', 97_200],
      ['schedule_skipped_total{kind="cart",schedule="report"}', 4],
      ['store_problems{kind="cart"}', 0],
      ['store_warnings{kind="cart"}', 0],
      ['keys_active{kind="cart"}', 3],
      ['hot_key_rate{kind="cart",key="ada"}', 12.5],
    ])
  })

  test("counts a store's problem and its warnings", () => {
    const reading = readingOf('alice', {})
    const entities = [{ ...reading.entities![0]!, storeProblem: 'it is read-only', storeWarnings: ['one', 'two'] }]
    expect(Object.fromEntries(entitySamples({ ...reading, entities }))).toMatchObject({
      'store_problems{kind="cart"}': 1,
      'store_warnings{kind="cart"}': 2,
    })
  })

  test('leaves out entities of another shape, and keeps the rest', () => {
    const reading = readingOf('alice', {})
    const cart = reading.entities![0]!
    const having = (entities: unknown) => entitySamples({ ...reading, entities } as ActorReading)
    for (const odd of [undefined, null, 7, 'cart', {}, [null], [{ ...cart, failed: '4' }]])
      expect(having(odd)).toEqual([])
    const newer = { ...cart, added: 1, failures: null, hotKeys: [{ key: 7 }, ...cart.hotKeys] }
    expect(having([{ kind: 'till' }, newer])).toEqual(entitySamples(reading))
  })

  test('has latencies as histograms', () => {
    const bucket = (le: string): number | undefined =>
      samples.get(`greenroom_server_call_duration_bucket{${alice},le="${le}"}`)
    expect([bucket('0.0005'), bucket('0.001'), bucket('10'), bucket('+Inf')]).toEqual([0, 25, 25, 25])
    expect(samples.get(`greenroom_server_call_duration_count{${alice}}`)).toBe(25)
    expect(samples.get(`greenroom_server_call_duration_sum{${alice}}`)).toBeCloseTo(0.025)
  })

  test('has the stream, discovery and process figures, in base units', () => {
    const of = (name: string, labels = ''): number | undefined => samples.get(`greenroom_${name}{${alice}${labels}}`)
    expect(of('stream_credit_items')).toBe(30)
    expect(of('stream_queued')).toBe(3)
    expect(of('probes_total', ',outcome="missed"')).toBe(1)
    expect(of('discovery_io_total', ',via="neighbour",direction="received"')).toBe(500)
    expect(of('cpu_time_total', ',mode="user"')).toBe(1.5)
    expect(of('event_loop_delay', ',quantile="0.99"')).toBe(0.002)
    expect(of('children', ',state="restarting"')).toBe(3)
    expect(of('restarts_total')).toBe(4)
    expect(of('uptime')).toBe(10)
  })

  test('no counter falls when another actor ends or a function in `*` becomes the busiest', () => {
    const many = Object.fromEntries(Array.from({ length: MAX_MEASURED_FUNCTIONS + 5 }, (_, i) => [`film#f${i}`, 2]))
    const calls = (...readings: ActorReading[]): Map<string, number> =>
      new Map(
        samplesOf(prometheusText(readings, 0))
          .entries()
          .filter(([series]) => series.startsWith(`greenroom_server_calls_total{${alice}`)),
      )
    const before = calls(readingOf('alice', many), readingOf('bob', many))
    const after = calls(readingOf('alice', { ...many, [`film#f${MAX_MEASURED_FUNCTIONS + 1}`]: 9 }))
    expect([...after.keys()]).toEqual([...before.keys()])
    expect([...before].filter(([series, was]) => after.get(series)! < was)).toEqual([])
    expect(after.size).toBe(3 * (MAX_MEASURED_FUNCTIONS + 1))
    expect(after.values().reduce((a, b) => a + b)).toBe(2 * (MAX_MEASURED_FUNCTIONS + 5) + 7)
  })

  // Security: Inject metrics through names
  test('cannot be given forged lines by an actor', () => {
    const evil = readingOf('evil"} 1\nforged_metric{x="', { 'film#"}\nforged 1': 1 })
    const lying = { ...evil, totals: { ...evil.totals!, connections: '1\nforged 2' as unknown as number } }
    expect(prometheusText([lying], 0)).not.toMatch(/^forged/m)
  })
})

test('a latency is in the bucket of its bound, and above the last one in one more', () => {
  const counter = new CallCounter()
  for (const us of [50, 100, 1_000, 10_000_000, 60_000_000]) counter.latency.record(us)
  const { counts, count, max } = bucketsOf(counter.read())
  expect(counts[0]).toBe(2)
  expect(counts[LATENCY_BOUNDS.indexOf(0.001)]).toBe(1)
  expect(counts[LATENCY_BOUNDS.length - 1]).toBe(1)
  expect(counts.at(-1)).toBe(1)
  expect(count).toBe(5)
  expect(max).toBe(60)
})

test('the sum of latencies does not fall when calls take no time', () => {
  const counter = new CallCounter()
  counter.latency.record(1_000_003)
  for (let i = 0; i < 100; i++) {
    counter.latency.record(0)
    expect(bucketsOf(counter.read()).sum).toBe(1.000003)
  }
})

class Asked extends MetricReader {
  protected override async onForceFlush(): Promise<void> {}
  protected override async onShutdown(): Promise<void> {}
}

test('a metrics SDK reads the same numbers when it collects, and no more once it was ended', async () => {
  const reader = new Asked()
  const provider = new MeterProvider({ readers: [reader] })
  let asked = 0
  const end = observeActor(async () => {
    asked += 1
    return await Promise.resolve(readingOf('alice', { 'film#hi': 20 }))
  }, provider.getMeter('test'))
  const { resourceMetrics, errors } = await reader.collect()
  expect(errors).toEqual([])
  expect(asked).toBe(1)
  const metrics = new Map(resourceMetrics.scopeMetrics[0]!.metrics.map((metric) => [metric.descriptor.name, metric]))
  expect([...metrics.keys()].toSorted()).toEqual(
    [
      ...METRICS.map(({ name }) => name),
      ...LATENCIES.flatMap(({ name }) => [`${name}.bucket`, `${name}.sum`]),
    ].toSorted(),
  )
  for (const { name, unit } of METRICS) expect(metrics.get(name)!.descriptor.unit).toBe(unit)
  const calls = metrics.get('greenroom.server.calls')!.dataPoints
  expect(calls.map(({ value, attributes }) => [attributes['function'], attributes['outcome'], value])).toContainEqual([
    'film#hi',
    'failed',
    2,
  ])
  const le = metrics.get('greenroom.server.call.duration.bucket')!.dataPoints
  expect(le.map(({ attributes, value }) => [attributes['le'], value]).slice(2, 4)).toEqual([
    ['0.0005', 0],
    ['0.001', 20],
  ])
  end()
  await reader.collect()
  expect(asked).toBe(1)
  await provider.shutdown()
})

test("libp2p's own metrics keep their names, labels and types, and are of one node", async () => {
  const [metrics, other] = [libp2pMetrics(), libp2pMetrics()]
  const start = async ({ component }: Libp2pMetrics) =>
    await startNetwork({ identity: await openIdentity(), secret: new Uint8Array(32), metrics: component })
  const hosts = [await start(metrics), await start(other)] as const
  try {
    await hosts[0].connect(hosts[1].peerId, hosts[1].addresses())
    const text = await metrics.read()
    expect(samplesOf(text).size).toBeGreaterThan(20)
    expect(text.split('\n')).toEqual(
      expect.arrayContaining([
        '# TYPE libp2p_connection_manager_connections gauge',
        'libp2p_connection_manager_connections{libp2p_connection_manager_connections="outbound"} 1',
        '# TYPE libp2p_noise_xxhandshake_successes_total counter',
        'libp2p_noise_xxhandshake_successes_total 1',
        'libp2p_noise_decrypt_errors_total 0',
        'libp2p_tcp_dialer_events_total{event="connect"} 1',
        expect.stringMatching(/^nodejs_memory_usage_bytes\{memory="rss"\} \d+$/),
        expect.stringMatching(/^nodejs_fs_usage_bytes\{filesystem="free"\} \d+$/),
      ]),
    )
    expect(text).not.toMatch(/libp2p_data_transfer_bytes_total|\0/)
  } finally {
    for (const network of hosts) await network.stop()
  }
})

test('an SDK gets 0 for a key that is no longer hot', async () => {
  const reader = new Asked()
  const provider = new MeterProvider({ readers: [reader] })
  const reading = readingOf('alice', {})
  let hotKeys: EntityStats['hotKeys'] = []
  const read = async () => await Promise.resolve({ ...reading, entities: [{ ...reading.entities![0]!, hotKeys }] })
  observeActor(read, provider.getMeter('test'))
  const collect = async (rates: Record<string, number>): Promise<unknown> => {
    hotKeys = Object.entries(rates).map(([key, callsPerSecond]) => ({ key, callsPerSecond }))
    const { metrics } = (await reader.collect()).resourceMetrics.scopeMetrics[0]!
    const { dataPoints } = metrics.find(({ descriptor }) => descriptor.name === 'greenroom.entity.hot_key.rate')!
    return Object.fromEntries(dataPoints.map(({ attributes, value }) => [attributes['key'], value]))
  }
  expect(await collect({ ada: 9, bob: 5 })).toEqual({ ada: 9, bob: 5 })
  expect(await collect({ bob: 6, cy: 2 })).toEqual({ ada: 0, bob: 6, cy: 2 })
  await provider.shutdown()
})

test('an SDK gets 0 for a queue that has moved to another replica, and not for a failed read', async () => {
  const reader = new Asked()
  const provider = new MeterProvider({ readers: [reader] })
  let reading = readingOf('alice', {})
  const stats = reading.entities![0]!
  observeActor(async () => await Promise.resolve(reading), provider.getMeter('test'))
  const collect = async (queue: QueueFigures | undefined): Promise<unknown> => {
    reading = { ...reading, entities: [{ ...stats, runs: { ...stats.runs!, queue } }] }
    const { metrics } = (await reader.collect()).resourceMetrics.scopeMetrics[0]!
    return metrics.find(({ descriptor }) => descriptor.name === 'greenroom.workflow.queue.depth')?.dataPoints[0]?.value
  }
  expect([await collect({ depth: 7 }), await collect({}), await collect(undefined)]).toEqual([7, 7, 0])
  await provider.shutdown()
})

test('the page lists every metric, with its unit, and no other', () => {
  const page = readFileSync(new URL('../../docs/reference/telemetry.md', import.meta.url), 'utf8')
  const rows = [...page.matchAll(/^\|`(greenroom\.[\w.]+)`\|([\w/]+)\|(?:counter|gauge|histogram)\|/gm)].map(
    ([, name, unit]) => `${name} ${unit}`,
  )
  const shown = (unit: string): string => unit.replace(/^\{(\w+)\}/, '$1')
  const all = [
    ...METRICS.map(({ name, unit }) => `${name} ${shown(unit)}`),
    ...LATENCIES.map(({ name }) => `${name} s`),
  ]
  expect(rows.toSorted()).toEqual(all.toSorted())
})
