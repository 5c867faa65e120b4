import { describe, expect, test } from 'vitest'
import type * as Web from '../../web/index.ts'
import { hasChromium } from '../support/browser.ts'
import * as Shop from './fixtures/shop.ts'
import { CAN, goOffline, join, page, port, site, untilEvents, untilRunning, usePage } from './support/page.ts'

// Globals of the page, for the functions that `evaluate` runs there.
declare const web: typeof Web
declare const mesh: Web.WebMesh
declare const shop: Web.WebPortal
declare const events: unknown[]
declare const failure: (work: Promise<unknown>) => Promise<object>

describe.skipIf(!hasChromium)('a page in Chromium (needs chromium)', () => {
  usePage()

  test('makes calls, streams and contexts, and uses topics', async () => {
    await join()
    const outcome = await page.evaluate(async () => {
      const counted = await Array.fromAsync(shop.run(web.named<typeof Shop.count>('shop#count', 'stream'), 20_000))
      const context = await shop.openContext(web.named<typeof Shop.times>('shop#times'), 3)
      await context.stream().send(14)
      context.stream().end()
      const news = mesh.topic<number>('news')
      const subscription = await news.subscribe()
      const sent = counted.slice(0, 2_000)
      await Promise.all(sent.map((message) => news.publish(message)))
      const received = []
      for await (const message of subscription) if (received.push(message) === sent.length) break
      const [actor] = await mesh.actors()
      return {
        echoed: await mesh.portal(actor!).run(web.named<typeof Shop.echo<string>>('shop#echo'), 'a pot of green tea'),
        counted: counted.filter((value, index) => value === index + 1).length,
        received: received.filter((value, index) => value === index + 1).length,
        context: [context.started, await Array.fromAsync(context.stream()), await context.result()],
        uploaded: await shop.call('shop#size', new Blob([new Uint8Array(300_000)]).stream()),
        functions: await shop.describe(),
        can: mesh.can,
        polyfills: ['Buffer', 'process', 'setImmediate'].filter((name) => name in globalThis),
      }
    })
    expect(outcome).toEqual({
      echoed: 'a pot of green tea',
      counted: 20_000,
      received: 2_000,
      context: ['ready', [42], 'done'],
      uploaded: 300_000,
      functions: expect.arrayContaining([{ id: 'shop#count', kind: 'stream' }]),
      can: CAN,
      polyfills: [],
    })
  })

  test('sends and receives the same values as Node', async () => {
    const values = (): unknown[] => {
      const cycle: unknown[] = []
      cycle.push(cycle)
      const plain = [
        [undefined, null, true, -0, -200, -70_000, 2 ** 40, 0.1, NaN, 7n, 2n ** 80n],
        ['', 'thé 🍵', '\ud800', '\ufeffa', 'é'.repeat(500), 'a'.repeat(70_000)],
        [new Date(5), /a/gu, new Map([[1, new Set([2])]]), new URL('https://shop.example/'), Object(1), Object('a')],
        [Uint8Array.of(1), Float64Array.of(0.5), new ArrayBuffer(2), new DataView(new ArrayBuffer(2))],
        [
          Object.assign(new RangeError('far'), { expose: true }),
          Array.from({ length: 2_000 }, (_, id) => ({ id, name: `tea ${id}`, price: id / 7 })),
        ],
        [Object.assign(Array.from({ length: 300 }), { extra: 1 })],
      ].flat()
      return [...plain, [cycle, ...plain]]
    }
    await join()
    await page.evaluate(
      async (all) => {
        for (const value of all) await shop.call('shop#echo', await shop.call('shop#echo', value))
      },
      await page.evaluateHandle(values),
    )
    expect(Shop.seen.echoed).toEqual(values().flatMap((value) => [value, value]))
  })

  test('reconnects, sends waiting calls in order, and repeats only idempotent ones', async () => {
    await join()
    await page.evaluate(() => void mesh.onStatus((status) => events.push(status)))
    const lost = page.evaluate(() => failure(shop.call('shop#hang', 'lost')))
    const retried = page.evaluate(() => shop.with({ retry: 'idempotent' }).call('shop#hangOnce', 'retried'))
    await untilRunning('lost', 'retried')
    await goOffline()
    expect(await lost).toMatchObject({ name: 'ActorDied', mayHaveRun: true })
    await page.evaluate(() => {
      for (const order = { cups: 1 }; order.cups < 3; order.cups++) void shop.call('shop#echo', order)
    })
    site.gatewayPort = port
    expect(await retried).toBe('retried')
    await page.evaluate(() => shop.call('shop#echo', 'last'))
    expect(Shop.seen.echoed).toEqual(['retried', { cups: 1 }, { cups: 2 }, 'last'])
    await untilEvents('reconnecting', 'connected')
  })

  test('knows that a call has not run if its large argument or its stream never reached the gateway', async () => {
    await join()
    site.silence()
    const calls = await page.evaluateHandle(() => [
      failure(shop.call('shop#echo', new Uint8Array(1_000_000))),
      failure(shop.stream('shop#count', 3).next()),
    ])
    await goOffline()
    const notRun = { name: 'ActorDied', mayHaveRun: false }
    expect(await calls.evaluate((all) => Promise.all(all))).toMatchObject([notRun, notRun])
  })
})
