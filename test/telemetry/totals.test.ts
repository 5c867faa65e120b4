import { expect, test } from 'vitest'
import { expose, type RemoteStream, sleep } from '../../index.ts'
import { readVitals } from '../../observe.ts'
import { MAX_VITAL_ENTRIES } from '../../nursery/events/actor-vitals.ts'
import { treeTraffic } from '../../nursery/inspect/read-vitals.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { METRICS } from '../../telemetry/metrics.ts'
import { MAX_MEASURED_PATTERNS, PatternRegistry, type TopicStats } from '../../telemetry/pattern-stats.ts'
import { openTestMesh } from '../../testing/index.ts'
import { eventually } from '../support/eventually.ts'

async function* three(staysOpen: boolean): AsyncGenerator<number> {
  yield* [1, 2, 3]
  if (staysOpen) await sleep(600_000)
}

const stage = expose(import.meta, { three }, 'stage')

async function gauge(name: string): Promise<number | undefined> {
  return METRICS.find((metric) => metric.name === name)!.read(await readVitals())[0]?.[0]
}

test.each([
  ['more open streams than vitals list', true, MAX_VITAL_ENTRIES + 10],
  ['streams that have ended', false, 70],
])('the stream gauges cover %s', async (_, staysOpen, count) => {
  await using mesh = await openTestMesh()
  const { portal } = await mesh.startActor('source', { modules: [stage] })
  await mesh.act(async () => {
    const streams: RemoteStream<number>[] = []
    for (let i = 0; i < count; i++) {
      streams.push(portal.run(three, staysOpen))
      await streams[i]!.next()
    }
    await eventually('every item is counted', async () => {
      const [open, queued] = [await gauge('greenroom.streams'), await gauge('greenroom.stream.queued')]
      return open === (staysOpen ? count : 0) && queued === 2 * count
    })
    const source = await readVitals(portal)
    expect(source.totals?.creditItems).toBe((source.streams[0]?.credit.items ?? 0) * count)
    await Promise.all(streams.map(async (stream) => await stream.return()))
    expect(await gauge('greenroom.stream.queued')).toBe(0)
  })
})

function topic(name: string, published: number): TopicStats {
  return { kind: 'topic', name, subscribers: 1, queued: 2, published, delivered: 0, lost: 0 }
}

test('a name keeps its counts when it is closed and used again, but not its gauges', () => {
  const patterns = new PatternRegistry()
  const remove = patterns.add(() => topic('prices', 90))
  remove()
  remove()
  expect(patterns.totals()).toEqual([{ ...topic('prices', 90), subscribers: 0, queued: 0 }])
  patterns.add(() => topic('prices', 3))
  expect(patterns.totals()).toEqual([topic('prices', 93)])
  expect(patterns.read(10)).toEqual([topic('prices', 3)])
})

test('names beyond MAX_MEASURED_PATTERNS are summed as `*`, and stay there when others close', () => {
  const patterns = new PatternRegistry()
  const removes = Array.from({ length: MAX_MEASURED_PATTERNS + 3 }, (_, i) => patterns.add(() => topic(`t${i}`, 1)))
  expect(patterns.totals().slice(MAX_MEASURED_PATTERNS)).toEqual([{ ...topic('*', 3), subscribers: 3, queued: 6 }])
  for (const remove of removes.slice(0, -1)) remove()
  expect(patterns.totals().slice(MAX_MEASURED_PATTERNS)).toEqual([topic('*', 3)])
})

test("a tree's traffic does not fall when a peer's counter is evicted, or its root is taken for dead", () => {
  const registry = new Map(['far', 'child'].map((id) => [id, { root: 'far' }]))
  const traffic = new Map(['far', 'child'].map((id) => [id, { calls: 1, bytesSent: 2, bytesReceived: 3 }]))
  const runtime = {
    root: 'own',
    rpc: { traffic },
    discovery: { state: { registry } },
    state: new Map(),
  } as unknown as ActorRuntime
  const sum = [{ root: 'far', calls: 2, bytesSent: 4, bytesReceived: 6 }]
  expect(treeTraffic(runtime)).toEqual(sum)
  traffic.delete('child')
  registry.clear()
  expect(treeTraffic(runtime)).toEqual([])
  registry.set('far', { root: 'far' })
  expect(treeTraffic(runtime)).toEqual(sum)
})
