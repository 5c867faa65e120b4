// Removes the operation that a retry's `from` names, and all that may depend on it.
import { childNameOf, firstTryOf, joinId, nameOf, nextId, nurseryIdOf, showId } from '../../kind/run-names.ts'
import type { Definition } from '../../kind/workflow-definition.ts'
import type { OperationEntry } from '../journal.ts'
import type { Draft } from './draft.ts'
import { RetryRefusal } from './refusal.ts'
import type { Trace } from './trace.ts'

const LISTED_NAMES = 20
const UNNAMED = new Set<OperationEntry['type']>(['join', 'next', 'cancel'])

/** Returns the operations of a name, or the one of a name with its number. @throws RetryRefusal */
export function findNamed(draft: Draft, from: string, { formerNames }: Definition): OperationEntry[] {
  const all = draft.operations.filter(({ type, isRetried }) => !UNNAMED.has(type) && isRetried !== true)
  const names = [from, ...(formerNames.get(from) ?? [])]
  const named = all.filter(({ id }) => names.includes(nameOf(id)) || showId(id) === from)
  if (named.length > 0) return named
  const known = [...new Set(all.filter(({ type }) => type !== 'start').map(({ id }) => `'${nameOf(id)}'`))]
  const listed = known.slice(0, LISTED_NAMES).join(', ') + (known.length > LISTED_NAMES ? ' and so on' : '')
  throw new RetryRefusal(`it has no operation '${from}': ${listed === '' ? 'leave that out' : `use one of ${listed}`}`)
}

/** If only failures are named, they are left to the rest of the retry, and so keep their idempotency keys. */
export function goBack(draft: Draft, trace: Trace, named: readonly OperationEntry[]): void {
  const hasFailed = (entry: OperationEntry): boolean =>
    entry.type === 'start' ? !draft.hasResult(entry.id) : 'error' in entry
  const redoesWork = !named.every(hasFailed)
  const cutAt = named.reduce((first, entry) => Math.min(first, usedAt(entry, draft, trace)), Infinity)
  const { operations } = draft
  const firstTry = operations.findIndex(({ id }) => firstTryOf(id) === firstTryOf(named[0]!.id))
  // Changed code may not reach all operations. Those before the named one must stay, so that they are not repeated.
  const later = operations.filter(({ id }, at) => (trace.calls.has(id) ? trace.askedAt(id) >= cutAt : at >= firstTry))
  for (const entry of new Set([...(redoesWork ? named : []), ...later])) {
    if (redoesWork || !('error' in entry)) draft.undo(entry)
    else draft.remove(entry.id)
  }
}

/** When the code has first learnt how an operation has ended. A child's end comes through its nursery. */
function usedAt({ type, id }: OperationEntry, draft: Draft, trace: Trace): number {
  if (type !== 'start') return trace.answeredAt(id)
  const nursery = nurseryIdOf(id)
  const place = (draft.children.get(nursery) ?? []).findIndex(({ child }) => child === childNameOf(id))
  return Math.min(trace.askedAt(joinId(nursery)), trace.askedAt(nextId(nursery, place + 1)))
}
