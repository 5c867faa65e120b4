// Keeps the calls of one page to one key in order. "The order of a page's calls" in docs/internals/commit-once.md explains how.
import { addNewest } from '../../node/async/bounded.ts'
import type { Refusal } from '../kind/protocol.ts'
import { type Activation, type Loads, storeRefusal } from './batches.ts'
import type { Row } from './cache.ts'
import type { Call, Order } from './call.ts'

/** The tokens that a row remembers, about one for each page. The next call of any other page needs a look-up in the store. */
const REMEMBERED_TOKENS = 1_000

const OUT_OF_ORDER: Refusal = { code: 'OUT_OF_ORDER', message: "it is not this call's turn" }

/** The tokens of the last calls that were applied to each row. A refused write replaces the row, and so forgets them. */
const tokensOfRows = new WeakMap<Row, Set<string>>()

/** Records the token of a call that has succeeded, and whose write is queued. */
export function recordToken(row: Row, { token, after }: Order): void {
  const tokens = tokensOfRows.getOrInsertComputed(row, () => new Set())
  if (after !== undefined) tokens.delete(after)
  addNewest(tokens, token, REMEMBERED_TOKENS)
}

/**
 * Whether a call may run without asking the store, because its predecessor was just applied to the row. If the call's
 * `isNew` is wrong, the store refuses its write.
 */
export function followsKnownToken({ row, pending }: Activation, { order, idReceipt }: Call): boolean {
  if (order?.isNew !== true || order.after === undefined || order.closes.length > 0 || row === undefined) return false
  // The store does not compare the receipts of one write with each other.
  if (pending?.hasReceipt(order.token) === true || pending?.hasReceipt(idReceipt!.id) === true) return false
  return tokensOfRows.get(row)?.has(order.after) === true
}

/** Asks the store whether it is a call's turn. If so, returns the call with only those tokens to close that are still open. */
export async function lookUpOrder(loads: Loads, call: Call, order: Order): Promise<Call | Refusal> {
  const isStored = async (id: string): Promise<boolean> =>
    (await loads.load({ path: call.path, id, skipsState: true })).receipt !== undefined
  try {
    const [isClosed, mayFollow, ...areClosed] = await Promise.all([
      isStored(order.token),
      order.after === undefined || isStored(order.after),
      ...order.closes.map(isStored),
    ])
    if (isClosed || !mayFollow) return OUT_OF_ORDER
    return { ...call, order: { ...order, closes: order.closes.filter((_, index) => !areClosed[index]) } }
  } catch (error) {
    return storeRefusal(error)
  }
}
