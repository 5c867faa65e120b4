import { currentScope, untilCancelled } from '../node/scopes/cancel-scope.ts'
import { noteInterrupted } from '../node/scopes/cancellation-errors.ts'

/** Waits for a child's result as a cancel point. The promise may be ignored: the nursery reports any failure. */
export function untilEnded<T>(result: Promise<T>, name: string): Promise<T> {
  const waiting = resultOrCancel(result)
  waiting.catch((error: unknown) => noteInterrupted(error, `waiting for the result of ${name}`))
  return waiting
}

async function resultOrCancel<T>(result: Promise<T>): Promise<T> {
  const scope = currentScope()
  try {
    return await untilCancelled(scope, result)
  } catch (error) {
    if (!scope.cancelled) throw error
    // A settled result wins over the cancel. Clean-up code can then read it, and a waiter sees the failure that
    // cancelled the nursery.
    await Promise.race([result, scope.checkpoint()])
    return await result
  }
}
