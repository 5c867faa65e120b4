// How the store says that an attempt of a timer holds its key, so that other replicas leave the row alone.
//
// The attempt gives the row a marked revision, and names its timer in a receipt of the same write. The key is held for as
// long as the row has that revision and the timer has its claim. So a hold needs no write to end it, and a row that is not
// held needs no further read.
import type { StoredReceipt, StoreRequest, StoreResult, TimerEntry } from './store.ts'

/** A marked revision has this remainder. A stored row may have one by chance, which costs a read that finds no receipt. */
const MARK = 1_021
const MODULUS = 1_024

/** A random revision never returns, as a counter would after a delete or a restore. */
export function newRevision(): number {
  const revision = 1 + Math.floor(Math.random() * 2 ** 52)
  return isHeldRevision(revision) ? revision - 1 : revision
}

export function isHeldRevision(revision: number): boolean {
  return revision % MODULUS === MARK
}

/** What an attempt writes to hold its key. @param expires when the attempt is surely over */
export function newHold(timer: TimerEntry, expires: number): { revision: number; receipt: StoredReceipt } {
  const revision = MARK + MODULUS * Math.floor((Math.random() * 2 ** 52) / MODULUS)
  return { revision, receipt: { id: receiptId(revision), expires, result: Buffer.from(timer.name) } }
}

/** The timer whose attempt has given a row its revision, if it is still stored. It holds the key only if it has a claim. */
export async function findHolder(
  load: (request: StoreRequest) => Promise<StoreResult>,
  path: string,
  revision: number,
): Promise<TimerEntry | undefined> {
  if (!isHeldRevision(revision)) return undefined
  const { receipt } = await load({ path, id: receiptId(revision), skipsState: true })
  if (receipt === undefined) return undefined
  return (await load({ path, timer: new TextDecoder().decode(receipt), skipsState: true })).timer
}

function receiptId(revision: number): string {
  return `h${revision}`
}
