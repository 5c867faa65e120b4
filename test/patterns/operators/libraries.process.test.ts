// Every kind of stream through every library. The producers are quiet when the consumer leaves, which is the hard case.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { Readable, Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { merge, openPool, topic } from '../../../index.ts'
import { readVitals } from '../../../observe.ts'
import { openTestMesh, type TestActor, type TestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { INSTALL_MS, installTools } from '../../support/installed.ts'
import { firstOnly, producers, quiet, running } from './fixtures/producers.ts'

type Items = AsyncIterable<unknown>
interface Pipeable extends Items {
  pipe(...operators: unknown[]): Pipeable
  subscribe(next: (value: unknown) => void): { unsubscribe(): void }
}
interface Library {
  from(items: Items): Pipeable
  map(fn: (value: unknown) => unknown): unknown
  take(count: number): unknown
  lastValueFrom(source: Pipeable): Promise<unknown>
}

let rx: Library
let ix: Library
let mesh: TestMesh
let remote: TestActor
beforeAll(async () => {
  const load = createRequire(join(await installTools('rxjs@7.8.2', 'ix@7.0.0'), 'package.json'))
  rx = load('rxjs') as Library
  ix = { ...load('ix/asynciterable'), ...load('ix/asynciterable/operators') } as Library
  mesh = await openTestMesh()
  remote = await mesh.startActor('remote', { modules: [producers] })
}, INSTALL_MS)
afterAll(async () => await mesh[Symbol.asyncDispose]())

/** Each takes the first item as a string, and leaves in the library's own way. */
const CONSUMERS: Record<string, (items: Items) => Promise<unknown>> = {
  IxJS: async (items) => (await Array.fromAsync(ix.from(items).pipe(ix.map(String), ix.take(1))))[0],
  'RxJS take': async (items) => await rx.lastValueFrom(rx.from(items).pipe(rx.map(String), rx.take(1))),
  'RxJS unsubscribe': async (items) => {
    const first = Promise.withResolvers()
    const subscription = rx.from(items).pipe(rx.map(String)).subscribe(first.resolve)
    await first.promise.then(() => nextTurn())
    subscription.unsubscribe()
    return await first.promise
  },
  'Node streams': async (items) => {
    const write = (item: unknown, _: unknown, done: (error: Error) => void) =>
      void setImmediate(done, new Error(String(item)))
    return await pipeline(Readable.from(items), new Writable({ objectMode: true, write })).catch(
      (error: Error) => error.message,
    )
  },
  'web streams': async (items) => {
    const toText = new TransformStream({ transform: (item, out) => out.enqueue(String(item)) })
    const reader = ReadableStream.from(items).pipeThrough(toText).getReader()
    const { value } = await reader.read()
    await nextTurn()
    await reader.cancel()
    return value
  },
}

const producersEnd = () => eventually('the producers have ended', () => running.length === 0)

describe.each(Object.entries(CONSUMERS))('%s', (_, consume) => {
  test('cancels a remote stream', async () => {
    expect(await consume(remote.portal.run(quiet, 'first'))).toBe('first')
    await producersEnd()
  })

  test('cancels it through an operator', async () => {
    expect(await consume(merge(remote.portal.run(quiet, 'first')))).toBe('first')
    await producersEnd()
  })

  test('ends a subscription to a topic', async () => {
    const messages = await mesh.act(() => topic('news').subscribe())
    await remote.act(() => topic('news').publish(7))
    expect(await consume(messages)).toBe('7')
    await expect
      .poll(async () => (await mesh.act(() => readVitals())).patterns)
      .toMatchObject([{ name: 'news', subscribers: 0 }])
  })

  test('cancels the tasks of pool.map', async () => {
    await mesh.act(() =>
      openPool({ modules: [producers], size: 2 }, async (pool) => {
        expect(await consume(pool.map(firstOnly, [0, 1, 2]))).toBe('0')
        await producersEnd()
      }),
    )
  })
})

test('RxJS receives the end and the error of a stream', async () => {
  expect(await rx.lastValueFrom(rx.from(merge([1, 2])))).toBe(2)
  await expect(rx.lastValueFrom(rx.from(remote.portal.stream('no#such')))).rejects.toThrow('no#such')
})
