// Ends what a body has left running when it throws, so that its next run does not begin beside it.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { RemoteActorError } from '../errors/errors.ts'
import { noteBlockEnd } from '../scopes/block-ends.ts'
import { CancelScope, currentScope } from '../scopes/cancel-scope.ts'
import { isAnyCancellationError } from '../scopes/cancellation-errors.ts'
import { openTasks, trackTask } from '../scopes/open-tasks.ts'
import { OpenResource, type OpenWork, WorkList } from '../scopes/open-work.ts'
import { ignoreUnhandledCancellations } from '../scopes/unhandled-cancels.ts'
import { warnOfSlowness } from './log.ts'
import { isOwnFailure, logLostError } from './lost-errors.ts'

/** A warning names the work for which a failed body has waited this long. @limit Internal */
const SLOW_END_MS = 3_000

/**
 * Runs a body in a scope of its own. If the body throws, that scope is cancelled. After any cancel, this waits for the
 * body's calls, streams, contexts, nurseries, shields and programs. A body that succeeds passes them on.
 *
 * @param what names the body in messages, as in `the task 'consume'`
 */
export async function containFailure<T>(what: string, body: () => T | Promise<T>): Promise<T> {
  return await trackTask(currentScope(), what, async () => await runContained(what, body))
}

async function runContained<T>(what: string, body: () => T | Promise<T>): Promise<T> {
  const scope = new CancelScope(currentScope())
  // The enclosing nursery must still see this work, so the body has a list of its own only outside any nursery.
  const ownList = scope.work?.nearestOpen === undefined ? new WorkList(undefined) : undefined
  scope.work = ownList ?? scope.work
  openTasks.set(scope, new Map())
  let thrown: unknown
  try {
    return await scope.run(async () => await body())
  } catch (error) {
    thrown = error
    scope.cancel(`${what} has thrown`)
    throw error
  } finally {
    if (scope.cancelled) await endLeftWork(what, scope)
    ownList?.passOn()
    scope.end()
    noteBlockEnd(scope, thrown)
  }
}

/**
 * Waits for the work of a cancelled scope that is in `openTasks`. It goes in rounds, because cancelled code may clean up in
 * a shield, which may leave further work behind.
 */
export async function endLeftWork(what: string, scope: CancelScope): Promise<void> {
  const tasks = openTasks.get(scope)!
  const left = (): OpenWork[] =>
    (scope.work?.nearestOpen?.all() ?? []).filter(
      (work) => work.scope.cancelled && work.scope.lineage().includes(scope),
    )
  const warn = (): void => {
    const names = new Set([...left().map((work) => work.what), ...tasks.values()])
    warnOfSlowness('nursery', `${what} has failed or was cancelled, and still waits for: ${[...names].join(', ')}`)
  }
  const timer = setTimeout(warn, SLOW_END_MS).unref()
  // A promise that the body has not awaited now rejects. That must not end a service that has caught the body's error.
  const unlisten = scope.ownReason === undefined ? undefined : ignoreUnhandledCancellations()
  // Within a turn, code that waits at a cancel point has got its cancel.
  await nextTurn()
  for (let isLast = false; !isLast; isLast &&= tasks.size === 0) {
    isLast = tasks.size === 0
    await Promise.allSettled([...left().map(async (work) => await endWork(work, what, scope)), ...tasks.keys()])
    await nextTurn()
  }
  unlisten?.()
  clearTimeout(timer)
}

/** Closes a stream or context, or waits for a call. Logs an error that is not the cancel. @param owner names the block */
export async function endWork(work: OpenWork, owner: string, scope: CancelScope): Promise<void> {
  try {
    await (work instanceof OpenResource ? work.close(owner) : Promise.resolve(work.handle))
  } catch (error) {
    const isCancel = error instanceof RemoteActorError ? !isOwnFailure(error) : isAnyCancellationError(error)
    if (!isCancel) logLostError(`${work.what}, which ${owner} has left open, has failed`, error, scope)
  } finally {
    work.unlink()
  }
}
