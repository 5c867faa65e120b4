// What an execution asks of its driver. Dry replays and the planning of retries implement it without storing anything.
import type { OperationResult } from '../format/journal.ts'
import type { Finish, Operation } from '../format/operation-types.ts'
import type { Outcome } from '../format/run.ts'
import type { StepGroup } from './step-group.ts'

/** Follows an execution, also through its stored operations. */
export interface Observer {
  /** Runs first in `flow.step`. It may throw there, or return the step's promise. */
  readonly replaceStep?: ((name: string) => Promise<never> | undefined) | undefined
  recordAsked(operation: Operation): void
  recordAnswered(operation: Operation, result: OperationResult): void
  recordTimeRead(time: number): void
  /** The block of a nursery has returned or thrown. */
  recordBlockEnded(outcome: Outcome): void
  recordEnded(outcome: Outcome): void
}

/**
 * Carries out the operations that are not in the journal. If the run cannot go on here, as after an outage of the store, the
 * promises never settle. So such a failure triggers no `catch` or `finally` in the workflow.
 */
export interface Effects {
  readonly observer?: Observer
  /** @param nurseries the nurseries that the code is in. Any other open nursery is cancelled and awaited first. */
  perform(operation: Operation, nurseries: readonly string[]): Promise<OperationResult>
  /** Gives each step a result, unless the group is abandoned. */
  runSteps(group: StepGroup, nurseries: readonly string[]): Promise<void>
  finish(finish: Finish): Promise<never>
  /** @param args encoded */
  restart(args: Uint8Array): Promise<never>
  /** Gives the run up, and aborts its steps. It may be called while another effect is under way. */
  replayMismatch(problem: string): Promise<never>
  /** Leaves the run to a new execution. Effects that run no steps do not need it. */
  replay?(): Promise<never>
  /** Sets the encoded value that the next commit shows, if any. */
  show(shown: Uint8Array | undefined): void
  /** @param text the rest of a sentence that begins with the run */
  warn(text: string): void
}

export function never(): Promise<never> {
  return new Promise(() => {})
}

/** @throws the operation's error */
export function valueOf(result: OperationResult): unknown {
  if ('error' in result) throw result.error
  return result.value
}
