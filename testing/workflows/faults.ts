// Lists the faults that the runs of one play could meet, and injects the planned one.
import { baseNameOf } from '../../durable/kind/run-names.ts'
import type { Operation } from '../../durable/workflow/operation-types.ts'
import { assignmentOf } from '../../durable/workflow/recovery.ts'
import { driverOf } from '../../durable/workflow/run.ts'
import type { StepCalls } from '../../durable/workflow/step-calls.ts'
import type { StepCode } from '../../durable/workflow/step.ts'
import type { HookedDriver } from '../../durable/workflow/test-hooks.ts'
import { Turn } from '../../durable/transaction/turn.ts'
import type { WorkflowFaultKind } from './check-options.ts'
import type { SeenRun, SeenRuns } from './seen-runs.ts'

export interface PossibleFault {
  readonly kind: WorkflowFaultKind
  /** The id of its step or wait. */
  readonly id: string
  /** Such as `a crash after the effect of charge#1 in order`. They identify it in every play. */
  readonly words: string
  /** The words of an earlier fault that the code cannot tell from this one. */
  readonly sameAs: string | undefined
}

export class Faults {
  /** By their words, in the order in which the runs have reached them. */
  readonly possible = new Map<string, PossibleFault>()
  /** The run that has met the planned fault. */
  victim: SeenRun | undefined
  readonly #planned: string | undefined
  readonly #runs: SeenRuns
  readonly #untilQuiet: () => Promise<void>
  /** The cancel in each run's last step, if that step ignores it. It is then thrown by the next operation. */
  readonly #lateCancels = new Map<SeenRun, string>()

  /** @param planned a fault's words. Without the run's name, they mean the first run that gets there. */
  constructor(planned: string | undefined, runs: SeenRuns, untilQuiet: () => Promise<void>) {
    this.#planned = planned
    this.#runs = runs
    this.#untilQuiet = untilQuiet
  }

  async beforeOperation(seen: SeenRun, { type, id }: Operation): Promise<void> {
    this.#lateCancels.delete(seen)
    const isWait = type === 'sleep' || type === 'receive'
    if (isWait && this.#reach(seen, 'cancel', id, `a cancel at the wait ${id}`)) await this.#cancel(seen)
  }

  wrapStep(seen: SeenRun, driver: HookedDriver, id: string, code: StepCode): StepCode {
    const lateCancel = this.#lateCancels.get(seen)
    this.#lateCancels.delete(seen)
    if (code.attempts !== Infinity && this.#reach(seen, 'failure', id, `a lasting failure of ${id}`))
      return { ...code, attempts: 1, fn: () => Promise.reject(injectedFailure(id)) }

    const { fn } = code
    const withFaults: StepCode['fn'] = async (step) => {
      const turn = Turn.current()!
      const calls = turn.of.step as StepCalls
      if (this.#reach(seen, 'cancel', id, `a cancel before ${id}`, lateCancel)) await this.#cancel(seen, turn)
      const value = await fn(step)
      if (turn.cancelled) return value
      if (this.#reach(seen, 'crash', id, `a crash after the effect of ${id}`)) await crash(seen, driver)
      // A request that is aborted may have had its effect all the same.
      const isAbortable = turn.hasSignal || calls.records.length > 0
      const cancel = `a cancel after the effect of ${id}`
      if (this.#reach(seen, 'cancel', id, cancel)) await this.#cancel(seen, isAbortable ? turn : undefined)
      if (!isAbortable) this.#lateCancels.set(seen, wordsOf(cancel, seen))
      return value
    }
    return { ...code, fn: withFaults }
  }

  /** Notes a possible fault. Returns true if it must happen now. */
  #reach(seen: SeenRun, kind: WorkflowFaultKind, id: string, what: string, sameAs?: string): boolean {
    const words = wordsOf(what, seen)
    if (!this.possible.has(words)) this.possible.set(words, { kind, id, words, sameAs })
    if (this.victim !== undefined || (this.#planned !== words && this.#planned !== what)) return false
    this.victim = seen
    return true
  }

  /** Cancels the topmost run, as a caller would, and lets that reach its children. @throws Cancelled if it reaches `step` */
  async #cancel(seen: SeenRun, step?: Turn): Promise<void> {
    const { calls, ref } = this.#runs.topOf(seen)
    await calls.call(ref, '$stop', 'cancel', { by: 'checkWorkflows', why: 'it tries a cancel here' })
    await this.#untilQuiet()
    step?.throwIfCancelled()
  }
}

function wordsOf(what: string, { name }: SeenRun): string {
  return `${what} in ${name}`
}

function injectedFailure(id: string): Error {
  return new Error(`checkWorkflows has made the step '${baseNameOf(id)}' fail for good`)
}

/** Drops a run's function with its running steps, and takes the run over as after the loss of its replica. */
async function crash({ calls, ref, run }: SeenRun, driver: HookedDriver): Promise<never> {
  driver.end()
  await calls.call(ref, '$takeOver', assignmentOf(run, driverOf(run)!))
  throw new Error('checkWorkflows has simulated a crash')
}
