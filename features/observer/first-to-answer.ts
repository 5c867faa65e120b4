import { setTimeout as delay } from 'node:timers/promises'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { cancelScope } from '../../node/scopes/timeouts.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { OBSERVER_ACK_MS } from './ask-all.ts'

/** Maximum roots that an observer dials concurrently. The first to answer becomes its gate. @limit Internal */
export const MAX_GATES_TRIED = 3
/** Delay between those dials. */
const HEAD_START_MS = 250

/** Finds a root that answers, and prefers those earlier in the list. Without one, returns their errors. A cancel point. */
export async function firstToAnswer(
  roots: readonly Target[],
  ask: (root: Target) => Promise<unknown>,
): Promise<{ readonly root: Target | undefined; readonly failures: readonly unknown[] }> {
  const failures: unknown[] = []
  let root: Target | undefined
  for (let at = 0; at < roots.length && root === undefined; at += MAX_GATES_TRIED) {
    await cancelScope(async (scope) => {
      currentScope().ackMs = OBSERVER_ACK_MS
      const attempts = roots.slice(at, at + MAX_GATES_TRIED).map(async (tried, rank) => {
        if (rank > 0) await delay(rank * HEAD_START_MS, undefined, { signal: scope.signal })
        await ask(tried)
        root ??= tried
        scope.cancel('another root has answered')
      })
      for (const attempt of await Promise.allSettled(attempts))
        if (attempt.status === 'rejected') failures.push(attempt.reason)
    })
    currentScope().throwIfCancelled()
  }
  return { root, failures }
}
