import { setTimeout as delay } from 'node:timers/promises'
import { type ActorRef, GreenroomError } from '../../node/errors/errors.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { cancelScope } from '../../node/scopes/timeouts.ts'
import { refOf } from '../../nursery/events/observed.ts'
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

const triedRoots = new WeakMap<GreenroomError, readonly ActorRef[]>()

/** Records which roots did not answer, in the error of an observer that finds no gate. */
export function withRootsTried(error: GreenroomError, tried: readonly ActorRef[]): GreenroomError {
  triedRoots.set(error, tried.map(refOf))
  return error
}

/** The roots that did not answer, if the error came from {@link withRootsTried}. */
export function rootsTriedIn(error: unknown): readonly ActorRef[] | undefined {
  return error instanceof GreenroomError ? triedRoots.get(error) : undefined
}
