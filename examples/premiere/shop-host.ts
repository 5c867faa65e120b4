// One of the web demo's four programs.
//   node examples/premiere/shop-host.ts NAME MESH
import { currentActor, openNursery, openPool, run, service, sleep } from 'greenroom'
import { checkOut, orders, price, printReceipt, shop, stockLevels } from './shop.ts'

/** The actors and the work of each host. An actor's name begins with its group. */
export const HOSTS: Readonly<Record<string, { actors: string[]; tasks: (() => Promise<void>)[] }>> = {
  lyric: { actors: ['catalogue-1', 'checkout-1', 'payments-1'], tasks: [buy] },
  odeon: { actors: ['catalogue-2', 'checkout-2', 'stock-1'], tasks: [browse] },
  rex: { actors: ['payments-2'], tasks: [printReceipts] },
  roxy: { actors: ['catalogue-3', 'stock-2'], tasks: [browse, watchStock] },
}

/** Sends requests in waves. */
async function customers(most: number, visit: (item: number) => Promise<unknown>): Promise<never> {
  for (;;) {
    const length = Math.round(most * (0.55 + 0.3 * Math.sin(Date.now() / 4_000) + 0.15 * Math.random()))
    await Promise.allSettled(Array.from({ length }, () => visit(Math.floor(Math.random() * 500))))
    await sleep(200)
  }
}

async function browse(): Promise<void> {
  await customers(30, (item) => service('catalogue').run(price, item))
}

async function buy(): Promise<void> {
  await customers(6, (item) => service('checkout').run(checkOut, item))
}

async function printReceipts(): Promise<void> {
  await openPool({ name: 'receipts', size: 2, modules: [shop] }, async (pool) => {
    await using sold = await orders.subscribe()
    const items = async function* (): AsyncGenerator<number> {
      for await (const { item } of sold) yield item
    }
    for await (const receipt of pool.mapSettled(printReceipt, items())) currentActor().log.debug(receipt.status)
  })
}

async function watchStock(): Promise<void> {
  for await (const left of service('stock').run(stockLevels))
    if (left < 5) currentActor().log.warn(`${left} left in stock`)
}

/** A task fails when its actors are stopped from the dashboard. */
async function keepTrying(task: () => Promise<void>): Promise<never> {
  for (;;) {
    await task().catch((error: unknown) => currentActor().log.warn(String(error)))
    await sleep(1_000)
  }
}

if (import.meta.main) {
  const [name = '', mesh] = process.argv.slice(2)
  const host = HOSTS[name]
  if (host === undefined || mesh === undefined)
    throw new Error(`usage: shop-host.ts ${Object.keys(HOSTS).join('|')} MESH`)
  await run(
    () =>
      openNursery(
        async (nursery) => {
          for (const actor of host.actors)
            await nursery.startActor(actor, { modules: [shop], groups: actor.split('-', 1), restart: 'permanent' })
          await Promise.all(host.tasks.map(keepTrying))
        },
        { strategy: 'one-for-one', maxRestarts: 1_000 },
      ),
    // The longer timeouts of 'lan' keep a busy machine from causing elections.
    { name, mesh, profile: 'lan', history: true, logLevel: 'info', startMethod: 'thread', drainMs: 1_000 },
  )
}
