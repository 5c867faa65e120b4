// A call takes charge of its arguments when it is made, whichever way it goes.
import { once } from 'node:events'
import { createReadStream } from 'node:fs'
import { Agent, createServer, type IncomingMessage, request, type ServerResponse } from 'node:http'
import { connect, createServer as createHttp2Server, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { Readable } from 'node:stream'
import { setImmediate } from 'node:timers/promises'
import { inspect } from 'node:util'
import { describe, expect, test } from 'vitest'
import {
  broadcast,
  cancelScope,
  GreenroomError,
  intercept,
  InvalidArgument,
  mapConcurrent,
  openNursery,
  type Portal,
  service,
  startPool,
  topic,
  waitForActor,
} from '../../../index.ts'
import { copyArguments } from '../../../rpc/caller/take-arguments.ts'
import { copyValue } from '../../../rpc/codec/codec.ts'
import { openTestMesh, type TestActor } from '../../../testing/index.ts'
import { named } from '../../../web/index.ts'
import { openService } from '../../features/pages/support.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import {
  boxes,
  type Chunks,
  keep,
  receive,
  receiveAndStart,
  receiveAndYield,
  receiver,
  signalled,
  started,
} from '../fixtures/receiver.ts'

expectNothingLeft()

/** Makes a call at once, and resolves with the value that has arrived. */
type Send = (value: unknown, chunks?: Chunks) => Promise<unknown>

interface Stage {
  readonly portal: Portal
  readonly callee: TestActor
  readonly stack: AsyncDisposableStack
}

async function first(items: AsyncIterable<unknown>): Promise<unknown> {
  return (await Array.fromAsync(items))[0]
}

async function joinAsPage({ callee, stack }: Stage) {
  const authenticate = () => ({ user: 'ada', can: ['call receiver#*', 'call box#*'] })
  const pages = stack.use(await openService(callee, { authenticate }))
  return stack.use(await pages.join('ada'))
}

const TAKE_STREAMS: Record<string, (stage: Stage) => Send | Promise<Send>> = {
  'a portal':
    ({ portal }) =>
    (...args) =>
      portal.run(receive, ...args),
  'a narrowed portal':
    ({ portal }) =>
    (...args) =>
      portal.only(receive).run(receive, ...args),
  'an invocation':
    ({ portal }) =>
    async (...args) =>
      Reflect.get(await portal.invoke('receiver#receive', args), 'value'),
  "a portal's stream":
    ({ portal }) =>
    (...args) =>
      first(portal.run(receiveAndYield, ...args)),
  'a context':
    ({ portal }) =>
    async (...args) => {
      await using context = await portal.openContext(receiveAndStart, ...args)
      return context.started
    },
  'an interceptor that waits': ({ portal, stack }) => {
    stack.use(
      intercept({
        send: async (_call, next) => {
          await setImmediate()
          return await next()
        },
      }),
    )
    return (...args) => portal.run(receive, ...args)
  },
  'a service':
    () =>
    (...args) =>
      service('receivers').run(receive, ...args),
  "a service's stream":
    () =>
    (...args) =>
      first(service('receivers').run(receiveAndYield, ...args)),
  'a pool': async () => {
    const pool = await startPool({ modules: [receiver], size: 1 })
    return (...args) => pool.run(receive, ...args)
  },
  "a pool's stream": async () => {
    const pool = await startPool({ modules: [receiver], size: 1 })
    return (...args) => first(pool.run(receiveAndYield, ...args))
  },
  runInActor:
    () =>
    (...args) =>
      openNursery(async (nursery) => await (await nursery.runInActor('one-shot', receive, ...args)).result()),
  'a page': async (stage) => {
    const portal = (await joinAsPage(stage)).portal('callee')
    return (...args) => portal.call('receiver#receive', ...args)
  },
  "a page's stream": async (stage) => {
    const portal = (await joinAsPage(stage)).portal('callee')
    return (...args) => first(portal.stream('receiver#receiveAndYield', ...args))
  },
}

const REFUSE_STREAMS: typeof TAKE_STREAMS = {
  'a broadcast':
    () =>
    async (...args) =>
      Reflect.get((await broadcast('callee', receive, ...args))[0]!, 'value'),
  'a topic': async ({ callee, stack }) => {
    const subscription = stack.use(await callee.act(() => topic('news').subscribe()))
    return async (value, chunks) => {
      await topic('news').publish(chunks ?? value)
      return (await subscription.next()).value
    }
  },
  'an entity':
    () =>
    (...args) =>
      boxes.get('1').run(keep, ...args),
  "a page's entity": async (stage) => {
    const box = (await joinAsPage(stage)).entity('box', '1')
    return (...args) => box.run(named<typeof keep>('box#keep'), ...args)
  },
  "a workflow's start":
    () =>
    async (...args) => {
      const run = started.get(crypto.randomUUID())
      await run.start(...args)
      return await run.result()
    },
  "a workflow's signal": async () => {
    const runs = ['1', '2'].map((key) => signalled.get(key))
    for (const run of runs) await run.start()
    return async (value, chunks) => {
      const run = chunks === undefined ? runs.pop()! : signalled.get('1')
      await run.signal('news', chunks ?? value)
      return await run.result()
    }
  },
}

async function onStage(body: (stage: Stage) => Promise<void>): Promise<void> {
  await using mesh = await openTestMesh()
  const modules = [receiver, boxes, started, signalled]
  const callee = await mesh.startActor('callee', { modules, groups: ['receivers'] })
  await mesh.act(async () => {
    await using stack = new AsyncDisposableStack()
    const portal = await waitForActor('callee')
    await body({ portal, callee, stack })
  })
}

/** A server has the request of a client that has sent only the start of its body. */
async function beginUpload(stack: AsyncDisposableStack) {
  const server = stack.use(createServer())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const agent = new Agent({ keepAlive: true, maxSockets: 1 })
  stack.defer(() => agent.destroy())
  const options = { host: '127.0.0.1', port: (server.address() as AddressInfo).port, method: 'PUT', agent }
  const sent = request(options)
  sent.write('start')
  const [incoming, response] = (await once(server, 'request')) as [IncomingMessage, ServerResponse]
  /** The client gets the answer, and can send the rest, which is more than the sockets buffer. */
  const expectAnswer = async (): Promise<void> => {
    response.writeHead(413).end()
    const [answer] = (await once(sent, 'response')) as [IncomingMessage]
    expect(answer.statusCode).toBe(413)
    await once(sent.end(Buffer.alloc(8_000_000)), 'finish')
    await eventually('the rest is discarded', () => incoming.complete)
  }
  return { sent, incoming, expectAnswer }
}

const makeValue = () => ({ list: [1, 2], bytes: Buffer.from([1]), when: new Date(1), tags: new Set(['a']) })

function sendAndChange(send: Send): Promise<unknown> {
  const value = makeValue()
  const arrival = send(value)
  value.list.length = 0
  value.bytes.fill(9)
  value.when.setTime(9)
  value.tags.clear()
  return arrival
}

describe.each(['cold', 'connected'])('%s', (state) => {
  test.each(Object.entries({ ...TAKE_STREAMS, ...REFUSE_STREAMS }))('%s takes charge', async (way, open) => {
    await onStage(async (stage) => {
      const { incoming, expectAnswer } = await beginUpload(stage.stack)
      const send = await open(stage)
      if (state === 'connected') await send('warm')
      const [refused, cancelled] = [Readable.from([]), Readable.from([])]
      const [arrived, ofMissing, ofUpload, ofRefused] = await Promise.all([
        sendAndChange(send),
        failureOf(send(1, createReadStream(`${import.meta.filename}.absent`))),
        failureOf(send(1, incoming)),
        failureOf(send(() => {}, refused)),
      ])
      await cancelScope(async (scope) => {
        scope.cancel()
        await send(1, cancelled).catch(() => {})
      })
      expect(arrived).toEqual(makeValue())
      expect(ofRefused).toBeInstanceOf(InvalidArgument)
      expect(inspect(ofMissing)).toMatch(way in TAKE_STREAMS ? /ENOENT/ : /INVALID_ARGUMENT/)
      expect(inspect(ofUpload)).toMatch(way in TAKE_STREAMS ? /too large/ : /INVALID_ARGUMENT/)
      await eventually('the streams are closed', () => refused.destroyed && cancelled.destroyed)
      await expectAnswer()
    })
  })
})

test('a call that throws at once closes its stream', async () => {
  await onStage(async ({ portal }) => {
    const pool = await startPool({ modules: [receiver], size: 1 })
    const hidden = (_chunks: Chunks): void => {}
    const calls = [
      (chunks: Chunks) => portal.run(hidden, chunks),
      (chunks: Chunks) => pool.run(hidden, chunks),
      (chunks: Chunks) => service('receivers').run(hidden, chunks),
      (chunks: Chunks) => portal.only(receive).run(receiveAndYield, 1, chunks),
      (chunks: Chunks) => service('receivers', { retry: 'idempotent' }).run(receiveAndYield, 1, chunks),
    ]
    for (const call of calls) {
      const chunks = Readable.from([])
      expect(() => call(chunks)).toThrow(GreenroomError)
      expect(chunks.destroyed).toBe(true)
    }
  })
})

test('a refused call leaves a stream to the call that waits with it, and a closed one is not sent as empty', async () => {
  await onStage(async ({ portal }) => {
    const pool = await startPool({ modules: [receiver], size: 1 })
    async function* oneChunk(): Chunks {
      yield Buffer.alloc(1)
    }
    const [shared, closed] = [oneChunk(), oneChunk()]
    const waiting = failureOf(pool.run(receive, 1, shared))
    for (const chunks of [shared, closed]) await expect(pool.run(receive, Symbol(), chunks)).rejects.toThrow('args[0]')
    expect(await waiting).toMatchObject({ cause: { message: 'too large' } })
    await expect(portal.run(receive, 1, closed)).rejects.toThrow('args[1] was closed')
  })
})

test('a stream that a failed call has begun to read is not sent again without its start', async () => {
  await onStage(async ({ portal, stack }) => {
    const { incoming, expectAnswer } = await beginUpload(stack)
    async function* oneChunk(): AsyncGenerator<Uint8Array> {
      yield Buffer.alloc(1)
    }
    for (const chunks of [oneChunk(), Readable.from(oneChunk()), incoming]) {
      await expect(portal.run(receive, 1, chunks)).rejects.toThrow('too large')
      await expect(portal.run(receive, 1, chunks)).rejects.toThrow('args[1] was closed')
    }
    await expectAnswer()
    const repeatable = { [Symbol.asyncIterator]: oneChunk }
    for (let i = 0; i < 2; i++) await expect(portal.run(receive, 1, repeatable)).rejects.toThrow('too large')
  })
})

test('a stream of an HTTP/2 server can be answered after a call has left it', async () => {
  await onStage(async ({ portal, stack }) => {
    const server = stack.use(createHttp2Server())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const client = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
    stack.defer(() => client.destroy())
    const sent = client.request({ ':method': 'PUT' })
    sent.write('start')
    const [incoming] = (await once(server, 'stream')) as [ServerHttp2Stream]
    await expect(portal.run(receive, 1, incoming)).rejects.toThrow('too large')
    incoming.respond({ ':status': 413 }, { endStream: true })
    expect((await once(sent, 'response'))[0]).toMatchObject({ ':status': 413 })
  })
})

test('an operator that leaves a request lets it be answered', async () => {
  await using stack = new AsyncDisposableStack()
  const { incoming, expectAnswer } = await beginUpload(stack)
  for await (const _ of mapConcurrent(incoming, String, { concurrency: 2 })) break
  await expectAnswer()
})

test('a request that its client aborts does not look complete', async () => {
  await using stack = new AsyncDisposableStack()
  const { sent, incoming } = await beginUpload(stack)
  const reading = Array.fromAsync(mapConcurrent(incoming, String, { concurrency: 2 }))
  sent.on('error', () => {}).destroy()
  await expect(reading).rejects.toMatchObject({ code: 'ECONNRESET' })
})

describe('a large argument', () => {
  class Model {
    weights = new Float64Array(1_000)
  }
  const numbers = (): number[] => Array.from({ length: 2_000 }, () => 0)
  const parts: [string, object, (part: never) => unknown][] = [
    ['bytes', Buffer.alloc(2_000), (bytes: Buffer) => bytes.fill(1, bytes.length - 1)],
    ['a list', numbers(), (list: number[]) => list.push(1)],
    ['a matrix', Array.from({ length: 20 }, () => numbers().slice(0, 100)), (rows: number[][]) => rows[0]!.push(1)],
    ['a map', new Map(numbers().entries()), (map: Map<number, number>) => map.delete(0) && map.set(0, 0)],
  ]

  test.each(parts)('is copied once for many calls, and again after a change: %s', (_, part, change) => {
    const copy = (n: number): unknown =>
      (copyArguments([n, { n, job: { part } }])[1] as { job: { part: object } }).job.part
    const before = copy(1)
    expect(before).not.toBe(part)
    expect(copy(1_000)).toBe(before)
    change(part as never)
    expect(copy(2)).not.toBe(before)
    expect([...(copy(2) as unknown[])]).toEqual([...(part as unknown[])])
  })

  test.each(['a portal', "a portal's stream", 'a service', 'a pool', 'a broadcast'])(
    'has no change that an interceptor made for another call: %s',
    async (way) => {
      await onStage(async (stage) => {
        const send = await { ...TAKE_STREAMS, ...REFUSE_STREAMS }[way]!(stage)
        using _ = intercept({
          send: (call, next) => {
            if (call.functionId.startsWith('receiver#')) (call.args[0] as unknown[]).push('stamp')
            return next()
          },
        })
        const list = numbers()
        const stamped = [...list, 'stamp']
        expect(await Promise.all([send(list), send(list)])).toEqual([stamped, stamped])
      })
    },
  )

  test('is also copied once if it is an instance, and keeps references between arguments', () => {
    const model = new Model()
    const [, copy, weights] = copyArguments([1, model, model.weights]) as [number, Model, Float64Array]
    expect(weights).toBe(copy.weights)
    expect(copyArguments([1_000, model, model.weights])[1]).toBe(copy)
  })
})

test('the copy in a page without Temporal still sends a Temporal value', () => {
  const args = [{ day: Temporal.PlainDate.from('2027-01-31') }]
  using stack = new DisposableStack()
  for (const [owner, key] of [
    [globalThis, 'Temporal'],
    [process, 'versions'],
  ] as const) {
    const property = Object.getOwnPropertyDescriptor(owner, key)!
    stack.defer(() => Object.defineProperty(owner, key, property))
    Reflect.deleteProperty(owner, key)
  }
  const copies = [copyArguments(args), copyValue(args, 'args')]
  stack.dispose()
  for (const [copy] of copyValue(copies, 'copies') as (typeof args)[]) expect(copy!.day.dayOfWeek).toBe(7)
})
