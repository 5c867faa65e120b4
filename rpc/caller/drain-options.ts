import * as option from '../../node/input/option-types.ts'
import type { OptionTypes } from '../../node/input/read-options.ts'

/** Options for draining an actor from outside. */
export interface DrainOptions {
  /**
   * Why, in up to 1,000 characters. It is recorded in the mesh events and reported to code that depends on the actor.
   * Default: none.
   */
  readonly reason?: string
  /** Milliseconds that calls in flight may take, 0 to 2^31-1. Default: the actor's own `drainMs`, or else 30,000. */
  readonly drainMs?: number
}

export const DRAIN_OPTIONS: OptionTypes<DrainOptions> = { reason: option.string(), drainMs: option.milliseconds(0) }

/** The result of a drain. */
export interface DrainOutcome {
  /** False if the time ran out, here or in a descendant, or the actor was cancelled first. Calls may then be cut off. */
  readonly complete: boolean
}
