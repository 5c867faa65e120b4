import { currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import type { AnyFunction, ExposedFunction } from '../functions/exposed.ts'
import { Task } from './task.ts'

/** Wraps an exposed function, so that its calls wait for `released`. Each can be cancelled meanwhile. */
export function heldUntil(released: Promise<void>, exposed: ExposedFunction): ExposedFunction {
  const call: AnyFunction =
    exposed.kind === 'stream'
      ? async function* (...args: unknown[]): AsyncGenerator<unknown, unknown> {
          await wait(released)
          return yield* exposed.call(...args) as AsyncIterable<unknown>
        }
      : async (...args: unknown[]): Promise<unknown> => {
          await wait(released)
          return await exposed.call(...args)
        }
  return { ...exposed, call }
}

/** A call that ends while it waits has not started, so its caller may send it elsewhere. */
async function wait(released: Promise<void>): Promise<void> {
  const task = currentScope()
  if (task instanceof Task) task.started = false
  await untilCancelled(task, released)
  if (task instanceof Task) task.started = true
}
