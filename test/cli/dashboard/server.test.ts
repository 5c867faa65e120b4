import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { explainEnd } from '../../../cli/dashboard/explain-end.ts'
import { MAX_PAGE_LOG_LINES, type TimelineRow } from '../../../cli/kit/routes/messages.ts'
import { readDashboardAddress } from '../../../cli/dashboard/read-address.ts'
import { readTimeline } from '../../../cli/dashboard/read-timeline.ts'
import { MAX_DASHBOARD_PAGES } from '../../../cli/dashboard/routes.ts'
import { type Dashboard, serveDashboard } from '../../../cli/dashboard/server.ts'
import { MAX_ASKED_A_SECOND_A_HOST, MAX_ASKED_AT_ONCE_A_HOST } from '../../../cli/kit/model/mesh-reader.ts'
import { expose, NotGranted, waitForActor } from '../../../index.ts'
import { readVitals } from '../../../observe.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { Client } from './support/client.ts'
import { idOf, LargeMesh } from './support/large-mesh.ts'

const mesh = new LargeMesh(1, 200)
const options = { mesh: 'large', act: false, intervalMs: 250, connect: mesh.connect }
let dashboard: Dashboard
let client: Client

beforeAll(async () => {
  mesh.logLines = MAX_PAGE_LOG_LINES + 500
  dashboard = await serveDashboard(':0', options)
  client = new Client(dashboard.url)
})
afterAll(async () => await dashboard[Symbol.asyncDispose]())

describe('the guard', () => {
  const routes = [
    'GET /live',
    'POST /act',
    'POST /why',
    'POST /entities/state',
    'POST /history',
    'POST /focus',
    'DELETE /',
    'OPTIONS /act',
    'PUT /x',
  ]

  test.each([
    [{ authorization: '' }, 401],
    [{ authorization: 'Bearer wrong' }, 401],
    [{ host: 'localhost.example' }, 403],
    [{ 'sec-fetch-site': 'cross-site' }, 403],
    [{ 'sec-fetch-site': 'same-site' }, 403],
    [{ 'sec-fetch-site': 'none' }, 403],
    [{ origin: 'http://127.0.0.1:1' }, 403],
  ])('refuses %o for every method and route', async (headers, status) => {
    for (const route of routes)
      expect({ route, ...(await client.send(route, undefined, headers)) }).toMatchObject({ route, status })
    expect(mesh.observers).toBe(0)
  })

  test('serves the page without a token, also through a tunnel, but not to another site', async () => {
    const { status, headers } = await client.send('GET /', undefined, {
      authorization: '',
      host: 'localhost:9',
      'sec-fetch-site': 'none',
    })
    expect(status).toBe(200)
    expect(headers['content-security-policy']).toMatch(/^default-src 'none'.*frame-ancestors 'none'/)
    expect(JSON.stringify(headers)).not.toMatch(/unsafe|access-control|cookie/)
    expect((await client.send('GET /', undefined, { host: 'other.example' })).status).toBe(403)
    expect((await client.send('GET /', undefined, { 'sec-fetch-site': 'cross-site' })).status).toBe(403)
  })

  test.each([
    ['POST /act', { act: 'kill', actor: idOf('host-1') }, 403, '--act'],
    ['GET /../package.json', undefined, 404, 'no such route'],
    ['POST /why', '{', 400, 'JSON'],
    ['POST /why', {}, 400, "lacks 'actor'"],
    ['POST /history', { only: 'typo' }, 400, 'failures'],
    ['POST /why', { actor: 'x'.repeat(70_000) }, 413, 'exceeds'],
  ])('explains why it refuses %s (%#)', async (route, body, status, text) => {
    expect(await client.send(route, body)).toMatchObject({ status, text: expect.stringContaining(text) })
  })
})

describe('the address', () => {
  test.each(['7070', ':7070', ' localhost:7070 '])('%j is on loopback', (text) => {
    expect(readDashboardAddress(text)).toEqual({ host: '127.0.0.1', port: 7070 })
  })

  test.each(['0.0.0.0:7070', '[::]:7070', '127.example:7070'])('%s is refused, with a pointer to ssh', (text) => {
    expect(() => readDashboardAddress(text)).toThrow('ssh -L 7070:127.0.0.1:7070')
  })

  test('a port in use is named', async () => {
    await expect(serveDashboard(new URL(dashboard.url).port, options)).rejects.toThrow('the port is in use')
  })
})

describe('the live stream', () => {
  test('all pages share one observer and its polling budget, and the last page disconnects it', async () => {
    expect(mesh.polled).toEqual([])
    const started = performance.now()
    const pages = await Promise.all(Array.from({ length: MAX_DASHBOARD_PAGES }, async () => await client.live()))
    for (const page of pages) expect((await page.next(({ actors }) => actors)).set).toHaveLength(200)
    const changed = await pages[0]!.next(({ actors }) => (actors?.reset === false ? actors.set : undefined))
    expect(mesh.polled).toEqual(expect.arrayContaining(changed.map(({ id }) => id)))
    expect((await client.send('GET /live')).status).toBe(503)
    expect(mesh.observers).toBe(1)
    const seconds = (performance.now() - started) / 1_000
    expect(mesh.polled.length).toBeLessThanOrEqual(MAX_ASKED_AT_ONCE_A_HOST + MAX_ASKED_A_SECOND_A_HOST * seconds)
    for (const page of pages) page[Symbol.dispose]()
    await eventually('the observer to leave', () => mesh.observers === 0)
  })

  test('counts the log lines that it skips', async () => {
    using page = await client.live()
    await page.focus(idOf('worker-1-5'))
    const lines = await page.next(({ log }) => (log?.lines.length ? log.lines : undefined))
    expect([lines[0]?.text, lines[1]?.text, lines.at(-1)?.text]).toEqual([
      '500 lines were skipped',
      'line 501',
      'line 1500',
    ])
  })
})

test('an actor that requires a grant is not unhealthy, and a log has only the gaps of its own tree', async () => {
  const small = new LargeMesh(2, 2)
  small.failures.set(idOf('host-1'), new NotGranted('see', 'refused')).set(idOf('host-2'), new Error('unreachable'))
  for (const name of ['host-1', 'host-2'])
    small.gaps.push({ at: 0, type: 'silent', actor: { name, id: idOf(name) }, why: 'no answer' })
  await using own = await serveDashboard(':0', { ...options, connect: small.connect })
  using page = await new Client(own.url).live()
  const failed = (name: string, why: string) =>
    page.next(({ actors }) => actors?.set.find((row) => row.name === name && row.silent?.includes(why)))
  expect(await failed('host-1', 'refused')).toMatchObject({ health: 'private', tone: 'dim' })
  expect(await failed('host-2', 'unreachable')).toMatchObject({ health: 'silent', tone: 'bad' })
  await page.focus(idOf('worker-2-1'))
  expect((await page.next(({ log }) => log?.lines[0])).text).toContain('host-2')
})

test('the pages of a timeline hold every matching row once', async () => {
  const rows = Array.from({ length: 450 }, (_, i): TimelineRow => {
    return { id: String(1_000 + i), at: i, type: 'ended', tone: i % 2 === 0 ? 'bad' : 'dim', parts: ['Zoë ended'] }
  })
  const read: TimelineRow[] = []
  for (const older of [125, 25, 0]) {
    const page = await readTimeline(undefined, rows, { only: 'failures', text: 'ZOE\u0308', before: read.at(-1)?.id })
    expect(page).toMatchObject({ older, newer: read.length })
    read.push(...page.rows)
  }
  expect(read).toEqual(rows.filter(({ tone }) => tone === 'bad').reverse())
})

test('live events are found by the name of an actor as well as by its id', async () => {
  const rows = ['cart', 'cart', 'till'].map((name, at): TimelineRow => {
    return { id: `${at}`, at, type: 'ended', tone: 'dim', parts: [{ name, id: `id-${at}` }], ended: `id-${at}` }
  })
  for (const given of ['cart', 'id-1'])
    expect(await explainEnd(undefined, rows, given)).toMatchObject({
      actor: { name: 'cart', id: 'id-1' },
      state: 'ended',
      chain: [rows[1]],
    })
  expect((await readTimeline(undefined, rows, { actor: 'cart' })).rows).toEqual([rows[1], rows[0]])
})

test('vitals count the traffic with each other tree', async () => {
  const measure = (text: string): number => text.length
  await using real = await openTestMesh()
  const caller = await real.startActor('caller')
  const callee = await real.startActor('callee', { modules: [expose(import.meta, { measure }, 'ruler')] })
  await caller.act(async () => {
    const portal = await waitForActor('callee')
    for (let i = 0; i < 3; i++) await portal.run(measure, 'x'.repeat(10_000))
  })
  const sum = (await readVitals(caller.portal, { brief: true })).traffic!.find(({ root }) => root === callee.portal.id)!
  expect([sum.calls, Math.floor(sum.bytesSent / 1_000), Math.ceil(sum.bytesReceived / 1_000)]).toEqual([3, 30, 1])
})
