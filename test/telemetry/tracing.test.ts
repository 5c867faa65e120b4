import { context, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'
import { AlwaysOffSampler, type ReadableSpan, type Sampler, SamplingDecision } from '@opentelemetry/sdk-trace'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { broadcast, groupMembers } from '../../index.ts'
import { outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { redirectLogs } from '../../node/actor/log.ts'
import { cancelScope, moveOnAfter } from '../../node/scopes/timeouts.ts'
import { setTracing, tracing } from '../../node/scopes/tracing.ts'
import { openTelemetryTracing } from '../../telemetry/tracer.ts'
import {
  add,
  count,
  countAlong,
  countThenRaise,
  deaf,
  doubler,
  events,
  flood,
  giveBytes,
  hang,
  hangAlong,
  portals,
  raise,
  raiseAlong,
  remainingAlong,
  resetStage,
  stage,
} from '../rpc/fixtures/stage.ts'
import { openTestMesh } from '../../testing/index.ts'
import { eventually } from '../support/eventually.ts'
import { failureOf } from '../support/failure-of.ts'
import { type InProcessActor, type InProcessMesh, meshInProcess, newTree } from '../support/mesh-in-process.ts'
import { drawn, startTracingSdk, type TracingSdk } from './support/tracing-sdk.ts'

let mesh: InProcessMesh
let a: InProcessActor
let b: InProcessActor
let c: InProcessActor
let sdk: TracingSdk

beforeAll(async () => {
  // each in a tree of its own: none is sent the stacks of another
  mesh = await meshInProcess([stage], 3, [newTree(), newTree(), newTree()])
  ;[a, b, c] = mesh.actors as [InProcessActor, InProcessActor, InProcessActor]
})
afterAll(async () => await mesh[Symbol.asyncDispose]())
afterEach(() => {
  sdk[Symbol.dispose]()
  resetStage()
})

function start(sampler?: Sampler): void {
  sdk = startTracingSdk(sampler)
  portals.set('b', a.portalTo(b)).set('c', b.portalTo(c))
}

function line({ kind, attributes, name }: ReadableSpan): string {
  return `${SpanKind[kind]} ${String(attributes['greenroom.actor.name'])} ${name}`
}

async function only(kind: SpanKind, count: number): Promise<ReadableSpan> {
  return (await sdk.spans(count)).find((span) => span.kind === kind)!
}

describe('a trace', () => {
  test('continues across actors, with each server span below its client span', async () => {
    start()
    const tracer = trace.getTracer('test')
    await tracer.startActiveSpan('the program', async (span) => {
      await a.portalTo(b).run(remainingAlong, ['c'], 1)
      span.end()
    })
    const spans = await sdk.spans(5)
    expect(drawn(spans, line)).toEqual([
      'INTERNAL undefined the program',
      '  CLIENT a stage#remainingAlong',
      '    SERVER b stage#remainingAlong',
      '      CLIENT b stage#remainingAlong',
      '        SERVER c stage#remainingAlong',
    ])
    expect(new Set(spans.map((span) => span.spanContext().traceId)).size).toBe(1)
    const client = spans.find((span) => line(span) === 'CLIENT b stage#remainingAlong')
    expect(client?.attributes).toEqual({
      'rpc.system.name': 'greenroom',
      'rpc.method': 'stage#remainingAlong',
      'greenroom.call.kind': 'value',
      'greenroom.actor.name': 'b',
      'greenroom.actor.id': b.id,
      'greenroom.peer.name': 'c',
      'greenroom.peer.id': c.id,
      'greenroom.outcome': 'succeeded',
    })
  })

  test('starts anew with each call made outside a trace', async () => {
    start()
    await a.portalTo(b).run(add, 1, 2)
    await a.portalTo(b).run(add, 1, 2)
    const spans = await sdk.spans(4)
    expect(drawn(spans, line)).toEqual([
      'CLIENT a stage#add',
      '  SERVER b stage#add',
      'CLIENT a stage#add',
      '  SERVER b stage#add',
    ])
  })

  test('is carried beside arguments and results of every size, by calls whose arguments stream, and by their retries', async () => {
    start()
    await a.portalTo(b).call('stage#echo', 'x'.repeat(600_000))
    await a.portalTo(b).run(giveBytes, 300_000)
    await a.portalTo(b).with({ retry: 'idempotent' }).run(add, 1, 2)
    await a.portalTo(b).call('stage#secondArgument', (async function* nothing() {})(), 'x')
    expect(drawn(await sdk.spans(8), line)).toEqual([
      'CLIENT a stage#echo',
      '  SERVER b stage#echo',
      'CLIENT a stage#giveBytes',
      '  SERVER b stage#giveBytes',
      'CLIENT a stage#add',
      '  SERVER b stage#add',
      'CLIENT a stage#secondArgument',
      '  SERVER b stage#secondArgument',
    ])
  })

  test('that is not sampled stays unsampled in the callee', async () => {
    start(new AlwaysOffSampler())
    const seen: unknown[] = []
    await a.portalTo(b).run(add, 1, 2)
    setTracing(undefined)
    trace.disable()
    const asked: Sampler = {
      shouldSample: (parent) => {
        seen.push(trace.getSpanContext(parent)?.traceFlags)
        return { decision: SamplingDecision.NOT_RECORD }
      },
      toString: () => 'asked',
    }
    sdk[Symbol.dispose]()
    start(asked)
    await a.portalTo(b).run(add, 1, 2)
    // the caller's own span has no parent, the callee's has one that says no
    expect(seen).toEqual([undefined, 0])
  })

  test('keeps its trace state', async () => {
    start()
    const text = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01 vendor=value,other=1'
    const span = tracing!.start('inner', { kind: 'internal', attributes: {}, from: text })
    expect(span.trace).toMatch(/^00-0af7651916cd43dd8448eb211c80319c-[0-9a-f]{16}-01 vendor=value,other=1$/)
    span.end('succeeded')
  })

  test('does not leak into resources that outlive the traced work', async () => {
    start()
    const outer = tracing!.start('outer', { kind: 'internal', attributes: {} })
    outer.run(() => {
      expect(tracing!.trace).toBe(outer.trace)
      expect(outsideScopes(() => tracing!.trace)).toBeUndefined()
    })
    outer.end('succeeded')
  })
})

describe('the span of a stream records', () => {
  test('its items and bytes at both ends', async () => {
    start()
    const items = await Array.fromAsync(a.portalTo(b).run(count, 1_000))
    expect(items).toHaveLength(1_000)
    const spans = await sdk.spans(2)
    const [client, server] = [SpanKind.CLIENT, SpanKind.SERVER].map((kind) => spans.find((span) => span.kind === kind)!)
    expect(client!.attributes).toMatchObject({
      'greenroom.call.kind': 'stream',
      'greenroom.stream.items.received': 1_000,
      'greenroom.stream.items.sent': 0,
    })
    expect(server!.attributes).toMatchObject({
      'greenroom.stream.items.received': 0,
      'greenroom.stream.items.sent': 1_000,
    })
    expect(client!.attributes['greenroom.stream.bytes.received']).toBeGreaterThan(1_000)
  })

  test('an early exit, without an error status', async () => {
    start()
    for await (const _ of a.portalTo(b).run(flood)) break
    const spans = await sdk.spans(2)
    for (const { status, attributes } of spans) {
      expect(status.code).toBe(SpanStatusCode.UNSET)
      expect(attributes).toMatchObject({ 'greenroom.outcome': 'cancelled', 'greenroom.cancelled.by': 'the consumer' })
    }
  })

  test("the producer's error", async () => {
    start()
    await failureOf(Array.fromAsync(a.portalTo(b).run(countThenRaise, 3)))
    for (const { status, attributes } of await sdk.spans(2)) {
      expect(status.code).toBe(SpanStatusCode.ERROR)
      expect(attributes).toMatchObject({ 'greenroom.outcome': 'failed', 'error.type': 'RangeError' })
    }
  })

  test('both directions of a duplex stream or context', async () => {
    start()
    await Array.fromAsync(a.portalTo(b).run(countAlong, ['c'], 5))
    expect(drawn(await sdk.spans(4), line)).toEqual([
      'CLIENT a stage#countAlong',
      '  SERVER b stage#countAlong',
      '    CLIENT b stage#countAlong',
      '      SERVER c stage#countAlong',
    ])
    sdk.forget()
    {
      await using twice = await a.portalTo(b).openContext(doubler)
      const stream = twice.stream()
      for (const value of [1, 2, 3]) await stream.send(value)
      stream.end()
      expect(await Array.fromAsync(stream)).toEqual([2, 4, 6])
      await twice.result()
    }
    for (const { attributes } of await sdk.spans(2))
      expect(attributes).toMatchObject({
        'greenroom.call.kind': 'context',
        'greenroom.stream.items.received': 3,
        'greenroom.stream.items.sent': 3,
      })
  })
})

describe('an error', () => {
  test('is an event with its class and message at each end, and with its stack where it was raised', async () => {
    start()
    await failureOf(a.portalTo(b).run(raise, 'range'))
    const spans = await sdk.spans(2)
    for (const span of spans) {
      expect(span.status.code).toBe(SpanStatusCode.ERROR)
      expect(span.attributes).toMatchObject({ 'greenroom.outcome': 'failed', 'error.type': 'RangeError' })
      expect(span.events.map(({ name }) => name)).toEqual(['exception'])
    }
    const [client, server] = [SpanKind.CLIENT, SpanKind.SERVER].map(
      (kind) => spans.find((span) => span.kind === kind)!.events[0]!.attributes!,
    )
    expect(server!['exception.message']).toBe('RangeError: boom')
    expect(server!['exception.stacktrace']).toContain('stage.ts')
    expect(client!['exception.message']).toContain('boom')
    expect(client!).not.toHaveProperty('exception.stacktrace')
  })

  test("from another tree has no stack in the callers' spans", async () => {
    start()
    await failureOf(a.portalTo(b).run(raiseAlong, ['c'], 'range'))
    const spans = await sdk.spans(4)
    const stacks = spans.filter((span) => span.events[0]?.attributes?.['exception.stacktrace'] !== undefined)
    expect(stacks.map(line)).toEqual(['SERVER c stage#raiseAlong'])
    expect(spans.map(({ attributes }) => attributes['error.type'])).toEqual(Array(4).fill('RangeError'))
  })

  test('is truncated when large, and recorded even if it is not an Error', async () => {
    start()
    await failureOf(a.portalTo(b).run(raise, 'huge'))
    await failureOf(a.portalTo(b).run(raise, 'value'))
    for (const { events: recorded, status } of await sdk.spans(4)) {
      expect(status.message!.length).toBeLessThanOrEqual(1_000)
      expect(JSON.stringify(recorded).length).toBeLessThan(20_000)
    }
  })

  test('of a call that is not even sent ends its span', async () => {
    start()
    const nobody = { name: 'nobody', id: (await mesh.rawHost()).peerId, addresses: ['/ip4/127.0.0.1/tcp/1'] }
    await failureOf(a.rpc.portal(nobody).run(add, 1, 2))
    await failureOf(Array.fromAsync(a.rpc.portal(nobody).run(count, 2)))
    await failureOf(a.rpc.portal(nobody).openContext(doubler))
    const spans = await sdk.spans(3)
    expect(spans.map(({ attributes }) => attributes['error.type'])).toEqual(Array(3).fill('ACTOR_DIED'))
  })
})

describe('a cancellation', () => {
  test('records its source and reason in every span, without an error status', async () => {
    start()
    await cancelScope(async (scope) => {
      const reached = eventually('the call has reached c', () => events.includes('end began'))
      await Promise.all([a.portalTo(b).run(hangAlong, ['c']), reached.then(() => scope.cancel('enough'))])
    })
    for (const { status, attributes } of await sdk.spans(4)) {
      expect(status.code).toBe(SpanStatusCode.UNSET)
      expect(attributes).toMatchObject({
        'greenroom.outcome': 'cancelled',
        'greenroom.cancelled.why': 'enough',
      })
    }
  })

  test('by a deadline is an error in the actors that were too slow', async () => {
    start()
    await moveOnAfter(50, async () => await a.portalTo(b).run(hang))
    const spans = await sdk.spans(2)
    expect(spans.map(({ attributes }) => attributes['greenroom.outcome'])).toEqual(['cancelled', 'cancelled'])
    for (const { kind, attributes } of spans)
      expect(String(attributes['greenroom.cancelled.why'])).toMatch(
        kind === SpanKind.CLIENT ? /50 ms were over/ : /50 ms were over|the caller's deadline/,
      )
  })

  test('by a time limit of the call is an error with that as its type', async () => {
    start()
    await failureOf(a.portalTo(b).with({ timeoutMs: 30 }).run(hang))
    const client = await only(SpanKind.CLIENT, 2)
    expect(client.status.code).toBe(SpanStatusCode.ERROR)
    expect(client.attributes).toMatchObject({ 'greenroom.outcome': 'cancelled', 'error.type': 'DEADLINE_EXCEEDED' })
  })

  test("that the callee ignores still ends the caller's span in time", async () => {
    start()
    await failureOf(a.portalTo(b).with({ timeoutMs: 30 }).run(deaf))
    expect((await sdk.spans(1)).map(line)).toEqual(['CLIENT a stage#deaf'])
  })
})

test("a broadcast's span is the parent of its calls' spans", async () => {
  start()
  await using testing = await openTestMesh()
  for (const name of ['alto', 'bass']) await testing.startActor(name, { modules: [stage], groups: ['choir'] })
  await testing.act(async () => {
    await eventually('both are known', () => groupMembers('choir').length === 2)
    sdk.forget()
    await broadcast({ group: 'choir' }, add, 1, 2)
  })
  const spans = (await sdk.spans(3)).filter(({ name }) => name === 'broadcast' || name === 'stage#add')
  expect(drawn(spans, line).toSorted()).toEqual([
    '  SERVER alto stage#add',
    '  SERVER bass stage#add',
    'INTERNAL test broadcast',
  ])
  expect(spans.find(({ name }) => name === 'broadcast')?.attributes).toMatchObject({
    'rpc.method': 'stage#add',
    'greenroom.broadcast.actors': 2,
  })
})

test('an SDK that throws costs a warning, and no call', async () => {
  start({
    shouldSample: () => {
      throw new Error('a bad sampler')
    },
    toString: () => 'bad',
  })
  const lines: string[] = []
  const undo = redirectLogs((text) => lines.push(text))
  try {
    expect(await a.portalTo(b).run(add, 1, 2)).toBe(3)
  } finally {
    undo()
  }
  expect(lines).toHaveLength(2)
  expect(lines[0]).toContain('a span could not be started: Error: a bad sampler')
  expect(await sdk.spans(0)).toEqual([])
})

test('an SDK without a context manager is given both ends of each call', async () => {
  start()
  context.disable()
  setTracing(openTelemetryTracing())
  await a.portalTo(b).run(add, 1, 2)
  expect(drawn(await sdk.spans(2), line)).toEqual(['CLIENT a stage#add', '  SERVER b stage#add'])
})
