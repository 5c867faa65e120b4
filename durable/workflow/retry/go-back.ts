// Removes the operation that a retry's `from` names, and all that may depend on it.
import { childNameOf, firstTryOf, joinId, nameOf, nextId, nurseryIdOf, showId } from '../../kind/run-names.ts'
import type { Definition } from '../../kind/workflow-definition.ts'
import type { OperationEntry } from '../format/journal.ts'
import type { Draft } from './draft.ts'
import { blocked, listNames, type RetryRefusal } from './refusal.ts'
import type { Trace } from './trace.ts'

const UNNAMED = new Set<OperationEntry['type']>(['join', 'next', 'cancel'])

/** What `from` names. */
export interface Target {
  /** All operations of a name, or one. */
  readonly named: readonly OperationEntry[]
  /** The rest of `from`, if that names an operation inside a child. `named` is then the child's start. */
  readonly inChild?: string
}

export function findTarget(draft: Draft, from: string, { formerNames }: Definition): Target | RetryRefusal {
  const all = draft.operations.filter(({ type, isRetried }) => !UNNAMED.has(type) && isRetried !== true)
  const names = [from, ...(formerNames.get(from) ?? [])]
  const named = all.filter(({ id }) => names.includes(nameOf(id)) || showId(id) === from)
  if (named.length > 0) return { named }
  for (const start of all.filter(({ type }) => type === 'start')) {
    const prefix = [nameOf(start.id), showId(start.id)].find((name) => from.startsWith(`${name}/`))
    if (prefix !== undefined) return { named: [start], inChild: from.slice(prefix.length + 1) }
  }
  const listed = listNames(all.filter(({ type }) => type !== 'start').map(({ id }) => nameOf(id)))
  return blocked(`it has no operation '${from}': ${listed === '' ? 'leave that out' : `use one of ${listed}`}`)
}

/**
 * Undoes the target and all later operations. If the target has only failures, `takeBackFailures` removes them instead,
 * so they keep their idempotency keys.
 */
export function goBack(draft: Draft, trace: Trace, { named, inChild }: Target): void {
  const redoesWork = !named.every((entry) => 'error' in entry)
  const cutAt = named.reduce((first, entry) => Math.min(first, usedAt(entry, draft, trace)), Infinity)
  const { operations } = draft
  const firstTry = operations.findIndex(({ id }) => firstTryOf(id) === firstTryOf(named[0]!.id))
  // Changed code may not reach all operations. Those before the named one must stay, so that they are not repeated.
  const later = operations.filter(({ id }, at) => (trace.calls.has(id) ? trace.askedAt(id) >= cutAt : at >= firstTry))
  for (const entry of new Set([...(redoesWork ? named : []), ...later])) {
    const keepsKeys = redoesWork ? inChild !== undefined && entry === named[0] : 'error' in entry
    if (keepsKeys) draft.remove(entry.id)
    else draft.undo(entry)
  }
}

/** When the code has first learnt how an operation has ended. A child's end comes through its nursery. */
function usedAt({ type, id }: OperationEntry, draft: Draft, trace: Trace): number {
  if (type !== 'start') return trace.answeredAt(id)
  const nursery = nurseryIdOf(id)
  const place = (draft.children.get(nursery) ?? []).findIndex(({ child }) => child === childNameOf(id))
  return Math.min(trace.askedAt(joinId(nursery)), trace.askedAt(nextId(nursery, place + 1)))
}
