// The places where a test mesh replays runs and injects faults. Any other actor has no hooks.
import type { LocalCalls, RunRef } from '../format/local-calls.ts'
import type { Operation, StepOperation } from '../format/operation-types.ts'
import type { Run } from '../format/run.ts'
import type { StepCode } from '../replay/step-attempt.ts'

export interface HookedDriver {
  readonly ref: RunRef
  end(): void
}

export interface TestHooks {
  /** Whether a run's function is dropped after a wait, so that it replays. @param id the operation that has waited */
  replaysAfter(ref: RunRef, run: Run, id: string): boolean
  /** Awaited before each new operation that is no step. */
  beforeOperation(ref: RunRef, operation: Operation): Promise<void> | undefined
  /** Returns the code that one attempt runs. */
  wrapStep(driver: HookedDriver, operation: StepOperation, code: StepCode): StepCode
  /** @param calls the local calls of the replica that has committed the row */
  onCommit(ref: RunRef, run: Run, calls: LocalCalls): void
}

/** By the `memoryStore` of each open test mesh, which all its actors inherit. */
export const testHooks: Map<string | undefined, TestHooks> = new Map()
