// Lists, timers, watches and the commands of entities, on SQLite.
import { homedir } from 'node:os'
import * as g from '../../index.ts'
import { eventually } from '../../testing/index.ts'
import { order, put, remind, sales, touch } from './parts.ts'
import { command, each, MESH, range, row, SCALE } from './row.ts'

const [STOCK, DUE, WATCHES] = [3_000 * SCALE, 500 * SCALE, 200 * SCALE]
const sale = (n: number) => sales.get(`${order(n).tenant}/${order(n).id}`)
const list = (query?: g.EntityQuery) => Array.fromAsync(sales.list(query as never))

async function queries(): Promise<void> {
  await row('write 3,000 entities', () => each(STOCK, (n) => sale(n).run(put, order(n))))
  await row('list all', () => list(), 2)
  await row('list all, sorted without an index', () => list({ orderBy: { cents: 'desc' } }), 2)
  await row('list 50, sorted without an index', () => list({ orderBy: { cents: 'desc' }, limit: 50 }), 5)
  await row(
    'list 50, by an index',
    () => list({ where: { tenant: 'tenant-3' }, orderBy: { at: 'desc' }, limit: 50 }),
    20,
  )
  await row('list a prefix', () => list({ prefix: 'tenant-3/' }), 5)
  await row('count with a condition', () => sales.count({ where: { cents: { gt: 500 } } }), 5)
}

async function timersAndWatches(): Promise<void> {
  await row('set a timer in each', () => each(STOCK, (n) => sale(n).run(remind, 86_400_000)))
  await row('500 due timers', async () => {
    await each(DUE, (n) => sale(n).run(remind, 0))
    await eventually('the end', async () => (await sale(DUE - 1).read()).cents === -1, 60_000)
  })
  const watches = range(WATCHES).map((n) => sale(DUE + n).watch())
  await row('watch 200 keys', () => each(WATCHES, (n) => watches[n]!.next()))
  await row('change one of them', (n) => Promise.all([watches[n]!.next(), sale(DUE + n).run(touch)]), 100)
  await row('close the watches', () => each(WATCHES, (n) => watches[n]!.return(undefined)))
}

async function commands(): Promise<void> {
  const file = `${homedir()}/sales.jsonl`
  for (const line of ['entities', 'entities list sale', 'entities list sale --order-by cents', 'entities failing'])
    await row(`greenroom ${line}`, () => command(line))
  await row('greenroom entities export', () => command(`entities export ${file}`))
  await row('greenroom entities import', () => command(`entities import ${file} --store sqlite:${homedir()}/copy.db`))
}

async function main(nursery: g.Nursery): Promise<void> {
  await nursery.startActor('replica', { modules: [sales] })
  for (const part of [queries, timersAndWatches, commands]) await part()
  await row('a second replica starts, and 3 s pass', async () => {
    await nursery.startActor('replica', { modules: [sales] })
    await g.sleep(3_000)
  })
  await row('erase one key', (n) => sales.erase({ key: sale(n).key }), 10)
  await row('erase a prefix', () => sales.erase({ prefix: 'tenant-3/' }))
  await row('erase all', () => sales.erase({ all: true }))
  nursery.cancel()
}

await g.run(() => g.openNursery(main), MESH)
