import type { Browser, Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, beforeEach, expect } from 'vitest'
import { invite, joinMesh } from '../../../index.ts'
import { readGuestInvitation } from '../../../rpc/guest/guest-invitation.ts'
import type * as Web from '../../../web/index.ts'
import { launchBrowser } from '../../support/browser.ts'
import { deadline } from '../../support/headroom.ts'
import { makeRuntimeDir, type RuntimeDir } from '../../support/runtime-dir.ts'
import * as Shop from '../fixtures/shop.ts'
import { buildBundle, Site } from './site.ts'

// Globals of the page, for the functions that `evaluate` runs there.
declare const web: typeof Web
declare const mesh: Web.WebMesh
declare const events: unknown[]
declare const failure: (work: Promise<unknown>) => Promise<object>

export const MESH = 'pages'
export const CAN = ['call shop#*', 'publish news', 'subscribe news']
export const patiently = { timeout: deadline(15_000), interval: 10 }

// Set by the hooks of `usePage`.
export let site: Site, root: AsyncDisposable, page: Page, invitation: string, port: number
let folder: RuntimeDir, browser: Browser, uncaught: Error[]

export async function startGateway(): Promise<void> {
  root = await joinMesh({ mesh: MESH, name: 'shop', modules: [Shop.shop], gateway: '/ip4/127.0.0.1/tcp/0/ws' })
  invitation = await invite(MESH, { can: CAN })
  port = Number(readGuestInvitation(invitation).addresses[0]!.split('/')[4])
  site.gatewayPort = port
}

export async function join(options: { offlineWaitMs?: number } = {}, text = invitation): Promise<void> {
  await page.goto(site.url)
  await page.evaluate(
    async ([text, options]) => {
      const mesh = await web.joinMesh(text, { url: '/mesh', ...options })
      const failure = (work: Promise<unknown>): Promise<unknown> =>
        work.catch(({ name, code, message, mayHaveRun }: Web.ActorDied) => ({ name, code, message, mayHaveRun }))
      Object.assign(globalThis, { mesh, shop: mesh.portal('shop'), events: [], failure })
    },
    [text, options] as const,
  )
}

/** Records the topic's messages, resubscriptions and end in `events`. */
export async function subscribe(): Promise<void> {
  await page.evaluate(async () => {
    const news = await mesh.topic('news').subscribe({ onResubscribe: () => events.push('resubscribed') })
    const read = async (): Promise<string> => {
      for await (const message of news) events.push(message)
      return 'ended'
    }
    void failure(read()).then((end) => events.push(end))
  })
}

export const untilRunning = (...tags: string[]) =>
  expect.poll(() => Shop.seen.running, patiently).toEqual(new Set(tags))
export const untilStatus = (status: Web.WebStatus) =>
  expect.poll(() => page.evaluate(() => mesh.status), patiently).toBe(status)
export const untilEvents = (...all: unknown[]) =>
  expect.poll(() => page.evaluate(() => events), patiently).toMatchObject(all)

export async function goOffline(): Promise<void> {
  site.gatewayPort = undefined
  site.cut()
  await untilStatus('reconnecting')
}

/** Runs in the page, and leaves what Safari 17.4 has. */
function removeWhatSafariLacks(): void {
  const helpers = ['map', 'filter', 'take', 'drop', 'flatMap', 'reduce', 'toArray', 'forEach', 'some', 'every', 'find']
  const lacking: [object, PropertyKey[]][] = [
    [Iterator.prototype, helpers],
    [ReadableStream.prototype, [Symbol.asyncIterator, 'values']],
    [Uint8Array.prototype, ['toHex', 'toBase64', 'setFromHex', 'setFromBase64']],
    [Uint8Array, ['fromHex', 'fromBase64']],
    [Map.prototype, ['getOrInsert', 'getOrInsertComputed']],
    [WeakMap.prototype, ['getOrInsert', 'getOrInsertComputed']],
    [Math, ['sumPrecise', 'f16round']],
    [URL, ['parse']],
    [Promise, ['try']],
    [Error, ['isError']],
    [RegExp, ['escape']],
    [
      globalThis,
      ['Iterator', 'Float16Array', 'DisposableStack', 'AsyncDisposableStack', 'SuppressedError', 'Temporal'],
    ],
  ]
  for (const [owner, names] of lacking) for (const name of names) Reflect.deleteProperty(owner, name)
}

/** Starts a gateway and Chromium for the `describe` block, and opens a new page for each test. */
export function usePage(): void {
  beforeAll(async () => {
    folder = makeRuntimeDir()
    site = new Site(await buildBundle())
    ;[browser] = await Promise.all([launchBrowser(), site.listen(), startGateway()])
  })
  afterAll(async () => {
    await Promise.all([browser.close(), site.close(), root[Symbol.asyncDispose]()])
    folder[Symbol.dispose]()
  })
  beforeEach(async () => {
    site.gatewayPort = port
    Shop.seen.echoed = []
    uncaught = []
    page = await browser.newPage()
    await page.addInitScript(removeWhatSafariLacks)
    page.on('pageerror', (error) => uncaught.push(error))
  })
  afterEach(async () => {
    await page.close()
    site.cut()
    await untilRunning()
    if (uncaught.length > 0) throw uncaught[0]
  })
}
