import { describe, expect, test } from 'vitest'
import { invite, topic } from '../../index.ts'
import { revokeGrant } from '../../admin.ts'
import { encodeGuestInvitation, type GuestInvitation, readGuestInvitation } from '../../rpc/guest/guest-invitation.ts'
import { PAGE_PING_MS, PAGE_SILENT_PINGS } from '../../web/pulse.ts'
import type * as Web from '../../web/index.ts'
import { hasChromium } from '../support/browser.ts'
import * as Shop from './fixtures/shop.ts'
import {
  CAN,
  goOffline,
  invitation,
  join,
  MESH,
  page,
  patiently,
  port,
  root,
  site,
  startGateway,
  subscribe,
  untilEvents,
  untilRunning,
  untilStatus,
  usePage,
} from './support/page.ts'

// Globals of the page, for the functions that `evaluate` runs there.
declare const web: typeof Web
declare const mesh: Web.WebMesh
declare const shop: Web.WebPortal
declare const events: unknown[]
declare const failure: (work: Promise<unknown>) => Promise<object>

describe.skipIf(!hasChromium)('a page in Chromium (needs chromium)', () => {
  usePage()

  test('carries large values, many calls at once and reactive proxies', async () => {
    await join()
    const outcome = await page.evaluate(async () => {
      const bytes = new Uint8Array(5_000_000).map((_, index) => index % 251)
      const back = (await shop.call('shop#echo', bytes)) as Uint8Array
      const text = 'thé'.repeat(200_000)
      return [
        bytes.every((byte, index) => byte === back[index]),
        (await shop.call('shop#echo', text)) === text,
        String(await shop.call('shop#buffer', 3)),
        String(await shop.call('shop#echo', await shop.call('shop#buffer', 300_000))) === 'tea'.repeat(100_000),
        await shop.call('shop#echo', new Proxy({ cups: new Proxy([1], {}) }, {})),
        new Set(await Promise.all(Array.from({ length: 1_000 }, (_, index) => shop.call('shop#echo', index)))).size,
      ]
    })
    expect(outcome).toEqual([true, true, 'tea', true, { cups: [1] }, 1_000])
  })

  test('gets errors with their classes, and refusals that name the right', async () => {
    await join()
    const outcome = await page.evaluate(async () => {
      class SoldOut extends Error {}
      web.registerError(SoldOut, 'shop/SoldOut')
      return await Promise.all([
        shop
          .call('shop#fail', 'sold out')
          .catch((error) => error instanceof web.RemoteActorError && error.cause instanceof SoldOut),
        failure(shop.call('shop#fail', 'assertion')),
        failure(shop.call('till#open')),
        failure(mesh.topic('wages').publish(1)),
        failure(mesh.topic('wages').subscribe()),
        failure(mesh.portal('nobody').call('shop#echo')),
        failure(shop.call('shop#echo', { file: new Blob([]) })),
      ])
    })
    expect(outcome).toMatchObject([
      true,
      { name: 'RemoteActorError', message: expect.stringMatching(/^shop .* under the id \w+ \(via gateway\)$/) },
      ...['call till#open', 'publish wages', 'subscribe wages'].map((right) => ({
        name: 'NotGranted',
        message: expect.stringContaining(right),
      })),
      { code: 'NO_SUCH_ACTOR' },
      { name: 'InvalidArgument', message: expect.stringContaining('args[0].file is a Blob') },
    ])
  })

  test('cancels the remote task on a signal, a timeout, a break and disposal', async () => {
    await join()
    const controller = await page.evaluateHandle(() => new AbortController())
    const aborted = controller.evaluate(({ signal }) =>
      failure(shop.with({ signal }).with({ signal: new AbortController().signal }).call('shop#hang', 'signal')),
    )
    const disposed = page.evaluate(() => failure(shop.call('shop#hang', 'disposal')))
    await untilRunning('signal', 'disposal')
    await controller.evaluate((own) => own.abort())
    expect(await aborted).toMatchObject({ name: 'AbortError' })
    const late = await page.evaluate(async () => {
      for await (const _ of shop.stream('shop#count', Infinity)) break
      return await failure(shop.with({ timeoutMs: 100 }).call('shop#hang', 'timeout'))
    })
    expect(late).toMatchObject({ name: 'DeadlineExceeded' })
    await untilRunning('disposal')
    await page.evaluate(async () => await shop[Symbol.asyncDispose]())
    expect(await disposed).toMatchObject({ name: 'Cancelled' })
    await untilRunning()
  })

  test.each([
    ['closing the tab', () => page.close()],
    ['leaving the page', () => page.goto(`${site.url}other`)],
    ['mesh.close()', () => page.evaluate(() => mesh.close())],
  ])('%s cancels its calls and closes its socket', async (_, leave) => {
    await join()
    await page.evaluate(() => {
      void failure(shop.call('shop#hang', 'call'))
      shop.stream('shop#count', Infinity)
    })
    await untilRunning('call', 'count')
    await leave()
    await untilRunning()
    await expect.poll(() => site.openSockets, patiently).toBe(0)
  })

  test('fails a call, but not a subscription, when the reconnect takes too long', async () => {
    await join({ offlineWaitMs: 10 })
    await subscribe()
    await goOffline()
    expect(await page.evaluate(() => failure(shop.call('shop#echo', 1)))).toMatchObject({
      name: 'ActorDied',
      mayHaveRun: false,
    })
    site.gatewayPort = port
    await untilEvents('resubscribed')
    await page.evaluate(() => mesh.close())
    await untilEvents('resubscribed', 'ended')
    expect(Shop.seen.echoed).toEqual([])
  })

  test('reports a reconnect to onLag as an unknown loss, if there is no onResubscribe', async () => {
    await join()
    await page.evaluate(async () => {
      const news = await mesh.topic('news').subscribe({ onLag: (missed) => events.push(missed) })
      void news.next().then(({ value }) => events.push(value))
    })
    await goOffline()
    site.gatewayPort = port
    await untilEvents(Infinity)
    await topic('news').publish('back')
    await untilEvents(Infinity, 'back')
  })

  test('keeps its portals and subscriptions when the gateway restarts', async () => {
    await join()
    await subscribe()
    const retried = page.evaluate(() => failure(shop.with({ retry: 'idempotent' }).call('shop#hangOnce', 'retried')))
    const stream = await page.evaluateHandle(() => shop.stream('shop#count', Infinity))
    await untilRunning('retried', 'count')
    site.gatewayPort = undefined
    await root[Symbol.asyncDispose]()
    await startGateway()
    expect(await retried).toBe('retried')
    expect(await stream.evaluate((items) => failure(Array.fromAsync(items)))).toMatchObject({ name: 'ActorDied' })
    await untilEvents('resubscribed')
    await topic('news').publish('open again')
    await untilEvents('resubscribed', 'open again')
    expect(await page.evaluate(() => shop.call('shop#echo', 1))).toBe(1)
  })

  test('survives delayed timers, but replaces a silent connection', async () => {
    await page.clock.install()
    await join()
    await page.evaluate(() => void mesh.onStatus((status, error) => events.push(error?.message ?? status)))
    await page.clock.fastForward('10:00')
    await page.evaluate(() => shop.call('shop#echo', 1))
    await untilEvents()
    site.silence()
    await page.clock.runFor((PAGE_SILENT_PINGS + 1) * PAGE_PING_MS)
    await untilEvents(expect.stringContaining('it does not answer'), 'connected')
  })

  test('counts the messages that a slow subscriber lost, and ends it on a signal', async () => {
    await join()
    const outcome = await page.evaluate(async () => {
      const controller = new AbortController()
      const news = mesh.topic<number>('news')
      let [missed, read] = [0, 1]
      const slow = await news.subscribe({
        buffer: 1,
        onLag: (count) => {
          missed += count
        },
        signal: controller.signal,
      })
      const fast = await news.subscribe()
      await Promise.all(Array.from({ length: 100 }, (_, index) => news.publish(index)))
      for await (const message of fast) if (message === 99) break
      await shop.call('shop#echo')
      while ((await slow.next()).value !== 99) read += 1
      controller.abort()
      return [missed > 0, missed + read, await failure(slow.next())]
    })
    expect(outcome).toMatchObject([true, 100, { name: 'AbortError' }])
  })

  test('closes for good when its invitation is revoked', async () => {
    const own = await invite(MESH, { can: CAN })
    await join({}, own)
    await subscribe()
    await revokeGrant(readGuestInvitation(own).id)
    await untilStatus('closed')
    await untilEvents({ code: expect.stringMatching(/NOT_GRANTED|INVITATION_REFUSED/) })
    expect(await page.evaluate(() => failure(shop.call('shop#echo', 1)))).toMatchObject({ code: 'INVITATION_REFUSED' })
  })

  test('says why it cannot join, and leaves no socket open', async () => {
    await join()
    await page.evaluate(() => mesh.close())
    const altered = (fields: Partial<GuestInvitation>): string =>
      encodeGuestInvitation({ ...readGuestInvitation(invitation), ...fields })
    const attempt = (text: string, url = '/mesh'): Promise<object> =>
      page.evaluate(([text, url]) => failure(web.joinMesh(text, { url })), [text, url] as const)
    expect(await attempt(invitation.slice(0, -5))).toMatchObject({ code: 'BAD_INVITATION' })
    expect(await attempt(invitation, 'localhost:80')).toMatchObject({ code: 'INVALID_ARGUMENT' })
    expect(await attempt(altered({ token: new Uint8Array(32) }))).toMatchObject({ code: 'INVITATION_REFUSED' })
    expect(await attempt(altered({ key: new Uint8Array(32) }))).toMatchObject({
      message: expect.stringContaining('another secret'),
    })
    expect(await attempt(altered({ addresses: ['/p2p/another'] }))).toMatchObject({
      message: expect.stringContaining('is not the gateway'),
    })
    const aborted = await page.evaluate((text) => {
      const controller = new AbortController()
      const joining = web.joinMesh(text, { url: '/mesh', signal: controller.signal })
      controller.abort()
      return failure(joining)
    }, invitation)
    expect(aborted).toMatchObject({ name: 'AbortError' })
    site.gatewayPort = undefined
    expect(await attempt(invitation)).toMatchObject({ code: 'GATEWAY_UNREACHABLE' })
    await expect.poll(() => site.openSockets, patiently).toBe(0)
  })
})
