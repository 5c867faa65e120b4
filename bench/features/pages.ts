// Pages of users, and guests. The pages run in this process.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import * as g from '../../index.ts'
import { joinMesh, type WebMesh } from '../../web/index.ts'
import { echo, order, orders, parts, put, sales } from './parts.ts'
import { command, each, MESH, range, row, SCALE } from './row.ts'

const can = ['call parts#*', 'call sale#*', 'subscribe news*']
const [ROWS, STOCK, PAGES, WATCHES] = [200 * SCALE, 1_000 * SCALE, 20 * SCALE, 200 * SCALE]
/** The gateway decodes a value that has the word 'classes', because each error has it. */
const NOTES = { '': 'For the lessons on Monday', ", with 'classes'": 'For the classes on Monday' }

async function values(page: WebMesh): Promise<void> {
  const child = page.portal('child')
  await each(2_000, () => child.call('parts#orders', 10))
  for (const [what, note] of Object.entries(NOTES))
    await row(`page: call, 200 rows back${what}`, () => child.call('parts#orders', ROWS, note), 50)
  await row('page: call that throws, 1 cause', () => child.call('parts#fail', SCALE).catch(echo), 100)
  await using news = await page.topic('news').subscribe()
  const tell = (note: string): unknown => Promise.all([news.next(), g.topic('news').publish(orders(ROWS, note))])
  for (const [what, note] of Object.entries(NOTES))
    await row(`page: topic message of 200 rows${what}`, () => tell(note), 50)
  await row('page: subscribe to 20 topics', () => each(20 * SCALE, (n) => page.topic(`news${n}`).subscribe()))
}

async function entities(page: WebMesh): Promise<void> {
  await each(STOCK, (n) => sales.get(`k${n}`).run(put, order(n)))
  const all = page.entities('sale')
  await row('page: list 1,000 entities', () => Array.fromAsync(all.list()), 2)
  await row('page: list them sorted', () => Array.fromAsync(all.list({ orderBy: { cents: 'desc' } })))
  await row('page: list the top 50', () => Array.fromAsync(all.list({ orderBy: { cents: 'desc' }, limit: 50 })), 2)
  await row('page: count them', () => all.count(), 2)
  await row('page: watch 200 keys', () => each(WATCHES, (n) => page.entity('sale', `k${n}`).watch().next()))
  await row('page: call beside the watches', (n) => page.entity('sale', `k${n}`).run('touch' as never), 100)
}

async function crowd(url: string): Promise<void> {
  const pages: WebMesh[] = []
  const joinAll = (): unknown => each(PAGES, async (n) => pages.push(await joinMesh({ url: `${url}?${n}` })))
  await row('page: 20 users log in', joinAll)
  await row('page: each enters one room with presence', async () => {
    for (const room of pages.map((page) => page.entity('sale', 'room')))
      await Promise.all([room.watch().next(), room.presence().next()])
  })
  await row('endSessions of one', (n) => g.endSessions(`/mesh?${n}`), 10)
  for (const page of pages) page.close()
}

async function guests(): Promise<void> {
  const invite = (): Promise<string> => g.invite(MESH.mesh, { can })
  await row('invite 50 guests', async () => {
    for (const _ of range(50 * SCALE)) await invite()
  })
  await row(
    'invite one more, who joins and calls',
    async () => {
      using guest = await joinMesh(await invite())
      await guest.portal('child').call('parts#pid')
    },
    5,
  )
  await row('greenroom can', () => command('can'))
}

async function main(nursery: g.Nursery): Promise<void> {
  await nursery.startActor('child', { modules: [parts, sales] })
  const server = createServer().unref().listen(0, '127.0.0.1')
  await once(server, 'listening')
  await g.acceptPages(server, { authenticate: (request) => ({ user: request.url!, can }), maxBytesPerSecond: 1e9 })
  const url = `ws://127.0.0.1:${(server.address() as AddressInfo).port}/mesh`
  using page = await joinMesh({ url })
  await values(page)
  await entities(page)
  await crowd(url)
  await guests()
  nursery.cancel()
}

await g.run(() => g.openNursery(main), { ...MESH, gateway: 'ws://127.0.0.1:0' })
