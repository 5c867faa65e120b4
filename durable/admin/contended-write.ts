// An operator writes beside running replicas. The store refuses a write if one of them came first.
import { randomInt } from 'node:crypto'
import { pause } from '../../node/async/wait-at-most.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { startRealTimer } from '../../node/scopes/clock.ts'
import { newRevision } from '../store/holds.ts'
import type { StoreResult, StoreWrite } from '../store/store.ts'

/**
 * How often a command tries to change a key that replicas keep changing. It then fails without effect.
 * @limit Internal
 */
export const MAX_OPERATOR_TRIES = 100
/** The longest pause between two tries. There is no backoff, because waiting makes a busy key no quieter. */
const TRY_PAUSE_MS = 20

/** Repeats a read and its write until that returns a value. Returns undefined at the limit. */
export async function untilAccepted<T>(tryOnce: () => Promise<T | undefined>): Promise<T | undefined> {
  for (let tries = 0; tries < MAX_OPERATOR_TRIES; tries++) {
    const result = await tryOnce()
    if (result !== undefined) return result
    await pause(randomInt(1, TRY_PAUSE_MS), { timer: startRealTimer, scopes: [currentScope()] })
  }
  return undefined
}

/** A write on top of a loaded row. Its new revision makes the store refuse what replicas have computed from the old one. */
export function writeOver(path: string, row: StoreResult, changes: Partial<StoreWrite>): StoreWrite {
  const { rev: base, version, state } = row
  const nothingElse = { receipts: [], clearsTimers: false, deleteTimers: [], setTimers: [] }
  const write = { path, base, version, state, ...nothingElse, ...changes }
  return { ...write, rev: write.state === undefined ? 0 : newRevision() }
}
