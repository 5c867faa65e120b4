import { entity, expose, openPool, type Pool, type Self, sleep } from 'greenroom'
import { type Items, printReceipt, receipts } from './receipts.ts'

export interface Cart {
  items: Items
  receipt: string
}

const WEEK_MS = 7 * 24 * 3_600_000
const printers = Promise.withResolvers<Pool>()

export function add(self: Self<Cart>, item: string): void {
  if (item !== 'tea' && item !== 'cake') throw new RangeError('we sell only tea and cake')
  self.state.items[item] = (self.state.items[item] ?? 0) + 1
  self.setTimer('abandoned', WEEK_MS, discard)
}

export async function checkOut(self: Self<Cart>): Promise<void> {
  const pool = await printers.promise
  // This function may run twice, which is harmless: printing changes nothing.
  self.state = { items: {}, receipt: await pool.run(printReceipt, self.state.items) }
  self.clearTimer('abandoned')
}

function discard(self: Self<Cart>): void {
  self.delete()
}

/** Keeps a pool open on each host, for as long as the shop runs there. */
async function serve(): Promise<void> {
  await openPool({ modules: [receipts], size: 2 }, async (pool) => {
    printers.resolve(pool)
    for (;;) await sleep(WEEK_MS)
  })
}

const initial = (): Cart => ({ items: {}, receipt: '' })
export const carts = entity(import.meta, 'cart', { add, checkOut, discard }, { initial })
export const shop = expose(import.meta, { serve }, 'shop')
