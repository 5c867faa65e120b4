import { expose, sleep, topic } from 'greenroom'

export function price(cups: number): number {
  return cups * 2.5
}

/** Yields the progress, up to 1. */
export async function* brew(cups: number): AsyncGenerator<number> {
  let poured = 0
  try {
    while (poured < cups) {
      await sleep(400)
      yield ++poured / cups
    }
    await topic<number>('served').publish(poured)
  } finally {
    // This also runs when the customer closes the tab.
    console.log(`poured ${poured} of ${cups}`)
  }
}

export const shop = expose(import.meta, { price, brew }, 'shop')
