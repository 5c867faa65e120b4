import { currentScope, untilCancelled } from '../node/scopes/cancel-scope.ts'
import { noteInterrupted } from '../node/scopes/cancellation-errors.ts'

/** What a child ends with, for whoever waits for it; when nobody does, its failure is still the nursery's. */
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
    // What is there wins: clean-up reads it, and the failure that has cancelled the nursery is heard before its cancel.
    await Promise.race([result, scope.checkpoint()])
    return await result
  }
}
