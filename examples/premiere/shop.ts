// The functions of the web demo's shop. They only pretend to work.
import { currentActor, expose, service, sleep, topic } from 'greenroom'

export const orders = topic<{ item: number; cents: number }>('orders')

export async function price(item: number): Promise<number> {
  await sleep(1 + 12 * Math.random() ** 4)
  currentActor().log.debug(`looked up item ${item}`)
  return 250 + 15 * item
}

async function charge(cents: number): Promise<void> {
  const { log } = currentActor()
  await sleep(15 + 60 * Math.random() ** 3)
  if (Math.random() > 0.05) return log.info(`charged ${(cents / 100).toFixed(2)}`)
  log.warn(`the card was declined for ${(cents / 100).toFixed(2)}`)
  throw new RangeError('the card was declined')
}

export async function checkOut(item: number): Promise<void> {
  const cents = await service('catalogue').run(price, item)
  await service('payments').run(charge, cents)
  await orders.publish({ item, cents })
  currentActor().log.info(`sold item ${item}`)
}

export async function printReceipt(item: number): Promise<string> {
  await sleep(30 + 60 * Math.random())
  return `item ${item}: ${await service('catalogue').run(price, item)}`
}

export async function* stockLevels(): AsyncGenerator<number> {
  for (;;) {
    await sleep(200)
    yield Math.floor(Math.random() * 100)
  }
}

export const shop = expose(import.meta, { price, charge, checkOut, printReceipt, stockLevels }, 'shop')
