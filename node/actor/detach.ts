// Shared work: how it leaves the block of its first user, and the warning when it has not.
import { actorScope, type CancelScope, outsideScopes } from '../scopes/cancel-scope.ts'
import { now } from '../scopes/clock.ts'
import { checkBody } from '../scopes/timeouts.ts'
import { warnRarely } from './warn-rarely.ts'

/** A warning comes when work has begun this often in a cancelled block that has ended. @limit Internal, with LATE_WORK_GAP_MS */
const LATE_WORK_TIMES = 4
/** Work that begins sooner after the last counts as part of it, like the steps of a clean-up. */
const LATE_WORK_GAP_MS = 150

const lateWork = new WeakMap<CancelScope, { readonly times: number; readonly at: number }>()

/**
 * Runs a function in the actor's own scope, and returns its result. Use it to start work that several requests share,
 * such as a timer, a connection or the load of a cache.
 *
 * The calling block's cancel and deadline do not reach that work, and no nursery waits for it. It is in no trace, has
 * no `currentUser()`, and each `AsyncLocalStorage` has its value of the actor's start. It is cancelled when the actor
 * stops. No cancel stops a plain timer, so clear that in `onExit`.
 *
 * @throws the function's error
 * @example
 * ```ts
 * let prices: Promise<Response> | undefined
 * export function loadPrices() {
 *   return (prices ??= detach(() => fetch(url, { signal: currentSignal() })))
 * }
 * ```
 */
export function detach<T>(body: () => T): T {
  checkBody('detach', body)
  const scope = actorScope()
  return outsideScopes(() => (scope === undefined ? body() : scope.run(body)))
}

/** Warns once of a block in which work keeps beginning. The loser of a race begins some too, but then ends. */
export function warnOfLateWork(scope: CancelScope, block: CancelScope): void {
  const last = lateWork.get(block) ?? { times: 0, at: -Infinity }
  if (now() - last.at < LATE_WORK_GAP_MS || scope.lineage().at(-1)!.cancelled) return
  const times = last.times + 1
  lateWork.set(block, { times, at: now() })
  if (times !== LATE_WORK_TIMES) return
  const what = scope.call === undefined ? 'a block' : `a call of ${scope.call.functionId}`
  const cure = 'If a timer, a connection or a queue was begun there, and others share it, begin it in detach()'
  warnRarely(
    scope.top,
    'actor',
    `work keeps beginning, and failing, in ${what} that has ended (${block.reason!.message}). ${cure}`,
  )
}
