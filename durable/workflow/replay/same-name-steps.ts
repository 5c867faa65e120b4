// Steps of one name are numbered in the order of their calls. If that order depends on timers or I/O, a replay can swap
// their results. This file detects such steps.
import { numberOf } from '../../kind/run-names.ts'
import { currentBranch } from '../format/call-site.ts'
import type { OperationResult } from '../format/journal.ts'
import type { PromiseWatch } from './promise-watch.ts'

export const SAME_NAME_CURE = 'give each its own name, or move the wait before it into the step'

interface Verdict {
  /** The calling branch, to be stored with the step. */
  readonly branch?: string
  readonly maySwap?: boolean
  readonly hasSwapped?: boolean
}

export class SameNameSteps {
  readonly #watch: PromiseWatch
  /** By name, the branch of each step's last call since timing began to matter. It is empty while the code has one branch. */
  readonly #branches = new Map<string, string>()
  /** The names of the steps that have got the stored result of another branch. That is harmless unless the name repeats. */
  readonly #namesFromOtherBranch = new Set<string>()

  /** The ticks in which the code has called a step after waiting for a timer or I/O. With a single such tick, the order is fixed. */
  readonly #lateTicks = new Set<number>()

  constructor(watch: PromiseWatch) {
    this.#watch = watch
  }

  /** Judges a step while the code calls it. @param isBesideStep whether another step is open */
  check(name: string, id: string, stored: OperationResult | undefined, isBesideStep: boolean): Verdict {
    const hasBranches = isBesideStep || this.#watch.hasOpenCombinator
    const isTimed = this.#branches.size > 0 || (this.#watch.isLate && hasBranches)
    if (!isTimed && stored?.branch === undefined) return {}
    const branch = currentBranch().join('.')
    const previous = this.#branches.get(name)
    if (branch !== '' && (stored?.branch ?? branch) !== branch) this.#namesFromOtherBranch.add(name)
    if (this.#branches.size === 0) this.#lateTicks.clear()
    if (this.#watch.isLate) this.#lateTicks.add(this.#watch.tick)
    if (hasBranches) this.#branches.set(name, branch)
    else this.#branches.clear()
    const isConcurrent = this.#lateTicks.size > 1 && (hasBranches || this.#watch.isLate)
    const maySwap = isConcurrent && previous !== undefined && (branch === '' || branch !== previous)
    return {
      ...(branch !== '' && { branch }),
      maySwap,
      hasSwapped: numberOf(id) > 1 && this.#namesFromOtherBranch.has(name),
    }
  }
}
