import type { OperationResult } from '../format/journal.ts'
import type { StepOperation } from '../format/operation-types.ts'
import { RUN_SCOPE } from '../format/run.ts'
import type { StepCode } from './step-attempt.ts'

/** One call of `flow.step`. */
export interface GroupStep {
  readonly operation: StepOperation
  readonly code: StepCode
  /** Gives the code the step's result. */
  readonly answer: (result: OperationResult) => void
  /** Set when the step has ended. A replayed step has its result from the start. */
  result: OperationResult | undefined
}

export function hasFailed({ result }: GroupStep): boolean {
  return result !== undefined && 'error' in result
}

export function isShielded({ operation }: GroupStep): boolean {
  return operation.scopes[0] !== RUN_SCOPE
}
