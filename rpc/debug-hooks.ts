import type { CancelScope } from '../node/scopes/cancel-scope.ts'
import type { ExposedFunction } from './functions/exposed.ts'

/** The points at which the debugger takes part in an actor's work. */
export interface DebugHooks {
  /** Whether a viewer is attached to this actor. */
  readonly isAttached: boolean
  /** Returns the function to run in place of an exposed one. */
  wrap(exposed: ExposedFunction): ExposedFunction
  /** An outgoing call starts. `call` is the owner of its own timeout. */
  onCall(peer: string, functionId: string, scope: CancelScope, call: object): void
  /** Whether a debugger has paused that actor, which explains its silence. */
  isPaused(peer: string): boolean
  /** Stops the calling task. Returns undefined if no viewer is attached. */
  breakpoint(): Promise<void> | undefined
  /** Resolves when no task of this actor is stopped. */
  untilResumed(): Promise<void>
}

/** Undefined until the debugger is used. A variable instead of a getter, because every call reads it. */
export let debugHooks: DebugHooks | undefined

export function setDebugHooks(hooks: DebugHooks | undefined): void {
  debugHooks = hooks
}

/** For code that loads lazily. Its chunk of the boot bundle would get a copy of the variable. */
export function currentDebugHooks(): DebugHooks | undefined {
  return debugHooks
}
