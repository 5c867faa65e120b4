import { Condition } from '../../../node/async/condition.ts'
import type { OperationResult } from '../format/journal.ts'
import type { StepOperation } from '../format/operation-types.ts'
import { type GroupMark, RUN_SCOPE } from '../format/run.ts'
import type { StepCode } from './step.ts'

/** One call of `flow.step`. */
export interface GroupStep {
  readonly operation: StepOperation
  readonly code: StepCode
  /** Gives the code the step's result. */
  readonly answer: (result: OperationResult) => void
  result: OperationResult | undefined
}

export function hasFailed({ result }: GroupStep): boolean {
  return result !== undefined && 'error' in result
}

export function isShielded({ operation }: GroupStep): boolean {
  return operation.scopes[0] !== RUN_SCOPE
}

/** The steps that the code has called before any of them was answered. A step by itself is a group of one. */
export class StepGroup {
  /** In the order of the calls. More can join until all have ended. */
  readonly steps: GroupStep[] = []
  /** Notified when a step joins or ends, and when the group is abandoned. */
  readonly changed = new Condition()
  /** Set if the code will not use the results. No further attempt then begins. */
  isAbandoned = false
  /** Set once it has begun to run. */
  isUnderWay = false
  /** Set if a shield waits for it, and release 0.6.0 would begin that shield at another point. */
  holdsShield = false
  /** Set after a group of several. Its answers must then take a turn of the event loop, as they do in a replay. */
  followsBranches = false
  /** Both by `performance.now()`. */
  readonly #firstAt = performance.now()
  #lastAt = 0
  readonly #isRacing: () => boolean
  #isRace = false

  constructor(isRacing: () => boolean) {
    this.#isRacing = isRacing
  }

  /** Whether a race has been open at the end of one of its steps. They are then answered in the order of their ends. */
  get isRace(): boolean {
    this.#isRace ||= this.#isRacing()
    return this.#isRace
  }

  /** What a replay must know to gather the same steps. A step by itself needs none. */
  get mark(): GroupMark | undefined {
    const { steps } = this
    if (steps.length === 1) return undefined
    const mark = [steps[0]!.operation.id, steps.length, Math.floor(this.#lastAt - this.#firstAt)] as const
    return this.isRace ? [...mark, true] : mark
  }

  get hasEnded(): boolean {
    return this.steps.every(({ result }) => result !== undefined)
  }

  add(step: GroupStep): void {
    if (this.steps.length > 0) this.#lastAt = performance.now()
    this.steps.push(step)
    this.changed.notify()
  }

  abandon(): void {
    this.isAbandoned = true
    this.changed.notify()
  }
}
