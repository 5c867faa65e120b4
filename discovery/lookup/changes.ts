import { AsyncQueue } from '../../node/async/async-queue.ts'
import { type CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { LimitExceeded } from '../../node/errors/errors.ts'
import { watcher } from '../../rpc/streams/watcher.ts'

/** Changes queued for a watcher. @limit Discovery */
export const MAX_WAITING_CHANGES = 10_000

/** A subscription to a source of changes. */
export interface Subscribed<T> {
  /** The initial state. It is yielded first and does not count towards the queue limit. */
  readonly present?: readonly T[]
  readonly unsubscribe: () => void
}

/**
 * Turns a push source into an async iterator. A cancel point. It ends when the consumer stops, the source fails, or its
 * own or the source's scope is cancelled.
 *
 * @param life the scope of the source
 * @param subscribe called at the first `next()`
 * @throws LimitExceeded when the consumer lags more than {@link MAX_WAITING_CHANGES} changes behind
 */
export function changesOf<T>(
  life: CancelScope,
  subscribe: (push: (change: T) => void, fail: (error: unknown) => void) => Subscribed<T>,
): AsyncGenerator<T, never> {
  async function* iterate(): AsyncGenerator<T, never> {
    const queue = new AsyncQueue<T>({ maxItems: MAX_WAITING_CHANGES }, lagged)
    const { present = [], unsubscribe } = subscribe(
      (change) => queue.push(change),
      (error) => queue.fail(error),
    )
    try {
      yield* present
      for (;;) {
        await queue.wait([life, currentScope()])
        yield* queue.take().items
      }
    } finally {
      unsubscribe()
    }
  }
  return watcher('watching the mesh', iterate())
}

function lagged(): LimitExceeded {
  return new LimitExceeded('MAX_WAITING_CHANGES', `a watcher lagged ${MAX_WAITING_CHANGES} changes behind`)
}
