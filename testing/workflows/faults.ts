// Lists the faults that the runs of one play could meet, and injects the planned one.
import { baseNameOf } from '../../durable/kind/run-names.ts'
import type { Operation } from '../../durable/workflow/format/operation-types.ts'
import { assignmentOf } from '../../durable/workflow/row/recovery.ts'
import { driverOf } from '../../durable/workflow/format/run.ts'
import type { StepCalls } from '../../durable/workflow/replay/step-calls.ts'
import type { StepCode } from '../../durable/workflow/replay/step-attempt.ts'
import type { HookedDriver } from '../../durable/workflow/driver/test-hooks.ts'
import { Invocation } from '../../durable/transaction/invocation.ts'
import type { WorkflowFaultKind } from './check-options.ts'
import type { SeenRun, SeenRuns } from './seen-runs.ts'

export interface PossibleFault {
  readonly kind: WorkflowFaultKind
  /** The id of its step or wait. */
  readonly id: string
  /** Such as `a crash after the effect of charge#1 in order`. They identify it in every play, unless the name is generated. */
  readonly words: string
  /** Words without the name, such as `a crash after the effect of step 2 in order`. */
  readonly byNumber: string
  /** Identifies it by the text of the step's function, whatever the step's name and the order of other steps. */
  readonly bySource: string
  /** The words of an earlier fault that the code cannot tell from this one. */
  readonly sameAs: string | undefined
}

/** A step or a wait, where faults can happen. */
interface Target extends Pick<PossibleFault, 'id' | 'byNumber' | 'bySource'> {
  readonly seen: SeenRun
}

export class Faults {
  /** By their words, in the order in which the runs have reached them. */
  readonly possible = new Map<string, PossibleFault>()
  /** The planned fault, once a run has met it. */
  met: (PossibleFault & { readonly victim: SeenRun }) | undefined
  readonly #planned: string | undefined
  readonly #runs: SeenRuns
  readonly #untilQuiet: () => Promise<void>
  /** The cancel in each run's last step, if that step ignores it. It is then thrown by the next operation. */
  readonly #lateCancels = new Map<SeenRun, string>()
  /** The numbers of each run's operations, by group and id. */
  readonly #numbers = new Map<string, Map<string, number>>()

  /** @param planned a fault's `words`, `byNumber` or `bySource`. Words without the run's name mean the first run that gets there. */
  constructor(planned: string | undefined, runs: SeenRuns, untilQuiet: () => Promise<void>) {
    this.#planned = planned
    this.#runs = runs
    this.#untilQuiet = untilQuiet
  }

  async beforeOperation(seen: SeenRun, { type, id }: Operation): Promise<void> {
    this.#lateCancels.delete(seen)
    if (type !== 'sleep' && type !== 'receive') return
    if (this.#reach(this.#target(seen, id, type), 'cancel', 'a cancel at the wait')) await this.#cancel(seen)
  }

  wrapStep(seen: SeenRun, driver: HookedDriver, id: string, code: StepCode): StepCode {
    const { fn, attempts, delayMs } = code
    const target = this.#target(seen, id, 'step', String(fn))
    const lateCancel = this.#lateCancels.get(seen)
    this.#lateCancels.delete(seen)
    let hasFailed = false
    const failIfPlanned = (kind: WorkflowFaultKind, what: string): void => {
      hasFailed = attempts !== Infinity && this.#reach(target, kind, what)
      if (hasFailed) throw new Error(`checkWorkflows has made the step '${baseNameOf(id)}' fail for good`)
    }

    const withFaults: StepCode['fn'] = async (step) => {
      const invocation = Invocation.current()!
      const calls = invocation.of.step as StepCalls
      failIfPlanned('failure', 'a lasting failure of')
      if (this.#reach(target, 'cancel', 'a cancel before', lateCancel)) await this.#cancel(seen, invocation)
      const value = await fn(step)
      if (invocation.cancelled) return value
      if (this.#reach(target, 'crash', 'a crash after the effect of')) await crash(seen, driver)
      // A request that is aborted may have had its effect all the same.
      const isAbortable = invocation.hasSignal || calls.records.length > 0
      const cancel = 'a cancel after the effect of'
      if (this.#reach(target, 'cancel', cancel)) await this.#cancel(seen, isAbortable ? invocation : undefined)
      if (!isAbortable) this.#lateCancels.set(seen, wordsOf(cancel, id, seen))
      failIfPlanned('lost-answer', 'a lasting failure after the effect of')
      return value
    }
    const ownDelay = typeof delayMs === 'function' ? delayMs : () => delayMs
    return { ...code, fn: withFaults, delayMs: (error, attempt) => (hasFailed ? false : ownDelay(error, attempt)) }
  }

  #target(seen: SeenRun, id: string, type: string, source = type): Target {
    const numberIn = (group: string): string => {
      const key = `${seen.name} ${group}`
      const numbers = this.#numbers.getOrInsertComputed(key, () => new Map())
      return `${group} ${numbers.getOrInsert(id, numbers.size + 1)}`
    }
    return { seen, id, byNumber: numberIn(type), bySource: numberIn(source) }
  }

  /** Records a possible fault. Returns true if it must happen now. */
  #reach(target: Target, kind: WorkflowFaultKind, what: string, sameAs?: string): boolean {
    const { seen, id } = target
    const words = wordsOf(what, id, seen)
    const byNumber = wordsOf(what, target.byNumber, seen)
    const bySource = wordsOf(what, target.bySource, seen)
    const fault = { kind, id, words, byNumber, bySource, sameAs }
    if (!this.possible.has(words)) this.possible.set(words, fault)
    const isPlanned = [words, `${what} ${id}`, byNumber, bySource].some((form) => form === this.#planned)
    if (this.met !== undefined || !isPlanned) return false
    this.met = { ...fault, victim: seen }
    return true
  }

  /** Cancels the topmost run, as a caller would, and lets that reach its children. @throws Cancelled if it reaches `step` */
  async #cancel(seen: SeenRun, step?: Invocation): Promise<void> {
    const { calls, ref } = this.#runs.topOf(seen)
    await calls.call(ref, '$stop', 'cancel', { by: 'checkWorkflows', why: 'it tries a cancel here' })
    await this.#untilQuiet()
    step?.throwIfCancelled()
  }
}

function wordsOf(what: string, where: string, { name }: SeenRun): string {
  return `${what} ${where} in ${name}`
}

/** Drops a run's function with its running steps, and takes the run over as after the loss of its replica. */
async function crash({ calls, ref, run }: SeenRun, driver: HookedDriver): Promise<never> {
  driver.end()
  await calls.call(ref, '$takeOver', assignmentOf(run, driverOf(run)!))
  throw new Error('checkWorkflows has simulated a crash')
}
