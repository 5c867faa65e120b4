import type { AnyFunction, ExposedFunction } from '../../../rpc/functions/exposed.ts'
import type { Decision } from './task-stops.ts'

type Decide = (error: unknown, args: readonly unknown[]) => Promise<Decision>

/**
 * Wraps an exposed function so that `decide` can retry or answer a failed call. A stream is retried from its start, and
 * an answer becomes its last item.
 *
 * @param ready delays the call until the terminal is attached
 */
export function catchFailures(
  { kind, call }: ExposedFunction,
  ready: Promise<void> | undefined,
  decide: Decide,
): AnyFunction {
  if (kind === 'stream')
    return async function* (...args: unknown[]): AsyncGenerator<unknown, unknown> {
      await ready
      for (;;) {
        try {
          return yield* call(...args) as AsyncIterable<unknown>
        } catch (error) {
          const decision = await decide(error, args)
          if (decision === 'continue') throw error
          if (decision !== 'retry') return yield decision.answer
        }
      }
    }
  return async (...args: unknown[]): Promise<unknown> => {
    if (ready !== undefined) await ready
    for (;;) {
      try {
        return await call(...args)
      } catch (error) {
        const decision = await decide(error, args)
        if (decision === 'continue') throw error
        if (decision !== 'retry') return decision.answer
      }
    }
  }
}
