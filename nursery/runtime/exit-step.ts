import { RuntimeState } from './runtime-state.ts'

/** Work between the stop of a child actor and the exit of its process. It may end the process itself. */
export interface ExitStep {
  /** The longest time that it takes. The parent adds this to the grace period. */
  readonly ms: number
  /** @param stopped resolves when the actor has stopped, which code that ignores its cancel can prevent */
  run(stopped: Promise<void>): Promise<void>
}

/** Applies to a stop on request, and not to a crash. */
export const exitSteps: RuntimeState<ExitStep> = new RuntimeState()
