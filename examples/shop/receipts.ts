import { expose } from 'greenroom'

const PENCE = { tea: 250, cake: 400 }
export type Items = { tea?: number; cake?: number }

/** Stands for work that would block the shop, such as rendering a PDF. */
export function printReceipt({ tea = 0, cake = 0 }: Items): string {
  if (tea + cake === 0) throw new RangeError('the cart is empty')
  return `Paid £${((tea * PENCE.tea + cake * PENCE.cake) / 100).toFixed(2)}`
}

export const receipts = expose(import.meta, { printReceipt })
