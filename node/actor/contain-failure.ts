// Ends what a body has left running when it throws, so that its next run does not begin beside it.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { RemoteActorError } from '../errors/errors.ts'
import { noteBlockEnd } from '../scopes/block-ends.ts'
import { CancelScope, currentScope } from '../scopes/cancel-scope.ts'
import { isAnyCancellationError } from '../scopes/cancellation-errors.ts'
import { OpenResource, type OpenWork, WorkList } from '../scopes/open-work.ts'
import { isOwnFailure, logLostError } from './lost-errors.ts'

/**
 * Runs a body in a scope of its own. If the body throws, that scope is cancelled. After any cancel, this waits for the
 * body's calls, streams, contexts and nurseries. A body that succeeds passes them on to the enclosing block.
 *
 * @param what names the body in messages, as in `the task 'consume'`
 */
export async function containFailure<T>(what: string, body: () => T | Promise<T>): Promise<T> {
  const scope = new CancelScope(currentScope())
  // The enclosing nursery must still see this work, so the body has a list of its own only outside any nursery.
  const ownList = scope.work?.nearestOpen === undefined ? new WorkList(undefined) : undefined
  scope.work = ownList ?? scope.work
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

/** Goes in rounds, because cancelled code may clean up in a shield. A loop that ignores its cancel prolongs nothing. */
async function endLeftWork(what: string, scope: CancelScope): Promise<void> {
  const seen = new Set<OpenWork>()
  const isLeft = (work: OpenWork): boolean =>
    work.scope.lineage().includes(scope) && !seen.has(work) && !(work instanceof OpenResource && work.isInUse)
  for (let isFirst = true; ; isFirst = false) {
    // Within this turn, code that waits at a cancel point has got its cancel.
    await nextTurn()
    const left = (scope.work?.nearestOpen?.all() ?? []).filter(isLeft)
    const awaited = isFirst ? left : left.filter((work) => !work.scope.cancelled)
    if (awaited.length === 0) return
    for (const work of awaited) seen.add(work)
    await Promise.all(awaited.map(async (work) => await endWork(work, what, scope)))
  }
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
