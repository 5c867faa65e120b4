import type { Cancelled } from '../errors/errors.ts'
import type { CancelScope } from './cancel-scope.ts'

type Check = (thrown: unknown) => void

/** By a cancel, the checks that wait for the end of its block. */
const checks = new WeakMap<Cancelled, Check[] | 'ended'>()

/** Calls back with what the block that owns a cancel throws, or with `undefined` if that has ended before. */
export function atBlockEnd(reason: Cancelled, check: Check): void {
  const waiting = checks.get(reason) ?? []
  if (waiting === 'ended') return check(undefined)
  waiting.push(check)
  checks.set(reason, waiting)
}

/** Call this at the end of a block, with what it throws. */
export function noteBlockEnd({ ownReason }: CancelScope, thrown: unknown): void {
  if (ownReason === undefined) return
  const waiting = checks.get(ownReason)
  checks.set(ownReason, 'ended')
  if (waiting !== 'ended') for (const check of waiting ?? []) check(thrown)
}
