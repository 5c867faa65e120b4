// The phase `running` of a group (replay/step-group.ts): runs the attempts of its steps, and commits each result as it
// comes.
import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import { startTimer } from '../../../node/scopes/clock.ts'
import { MAX_TIMEOUT_MS } from '../../../node/scopes/timeouts.ts'
import { decode } from '../../../rpc/codec/codec.ts'
import { type OperationEntry, type WaveOrder, withExtras } from '../format/journal.ts'
import type { StepOperation, StepResult } from '../format/operation-types.ts'
import { mayBegin } from '../row/operations.ts'
import { type Run, waitsOf } from '../format/run.ts'
import type { GroupStep } from '../replay/group-step.ts'
import type { StepGroup } from '../replay/step-group.ts'
import { StepAttempt, type StepCode, type StepContext } from '../replay/step-attempt.ts'
import type { DeferredStep } from './pending-commit.ts'

/** The steps of one run that run at once. The others wait for their turn. @limit Workflows */
const MAX_STEPS_AT_ONCE = 100
/**
 * The steps of one run that are running or wait for a retry. Further steps wait, because the row lists all retries.
 * @limit Internal
 */
const MAX_OPEN_STEPS = 500
/** A commit takes no further result once its results exceed this size. */
const MAX_COMMIT_BYTES = 4 * 1024 * 1024
/** A larger result is committed at once, because a deferred result may be decoded twice. */
const MAX_DEFERRED_RESULT_BYTES = 1_000

/** What a group needs of its driver. Each promise rejects if the run cannot go on here. */
export interface RunnerHost extends Omit<StepContext, 'run' | 'group'> {
  /** The run's row, as this replica has last committed it. */
  readonly run: () => Run
  readonly isDraining: () => boolean
  readonly untilAssigned: () => Promise<void>
  /** Whether the store has lately confirmed that the run is this replica's. */
  readonly isConfirmed: () => boolean
  readonly confirm: () => Promise<void>
  /** Whether the workflow's limits and pauses let a step begin now. */
  readonly mayAttempt: (id: string) => boolean
  readonly spendToken: () => void
  readonly requeue: () => Promise<void>
  /** Returns true if the driver will commit a step's success, and the code may go on meanwhile. */
  readonly deferStep: (step: DeferredStep) => boolean
  /** Commits, and reads what is new in the journal. @param spentRecords the call records of successful steps, to delete */
  readonly commit: (operations: readonly StepOperation[], spentRecords: readonly string[]) => Promise<void>
  /** Set in a test mesh. */
  readonly wrapStep: ((operation: StepOperation, code: StepCode) => StepCode) | undefined
  /** That of the journal's last order mark. */
  readonly order: () => WaveOrder | undefined
  readonly takeEntry: (id: string) => OperationEntry | undefined
}

/** What to commit for a step. Without a result, the commit fails a step that may not begin, or makes the run wait for its retry. */
interface StepUpdate {
  readonly step: GroupStep
  readonly result?: StepResult
  readonly spentRecords?: readonly string[]
}

export class StepRunner {
  /** The oldest first. */
  readonly attempts = new Set<StepAttempt>()
  readonly #group: StepGroup
  readonly #host: RunnerHost
  /** How many of the group's steps the runner has looked at. */
  #seen = 0
  /** The steps that the runner has seen and that need an attempt, now or later. */
  #waiting: GroupStep[] = []
  readonly #updates: StepUpdate[] = []
  /** Set if the run must go back to its queue, once the running attempts have ended. */
  #mustRequeue = false
  #hasDeferred = false
  #fault: { readonly error: unknown } | undefined

  constructor(group: StepGroup, host: RunnerHost) {
    this.#group = group
    this.#host = host
  }

  /** Whether the run must stay here, because an attempt is running or has not been committed. */
  get isBusy(): boolean {
    return this.attempts.size + this.#updates.length > 0
  }

  /** Settles only when no attempt is running. */
  async run(): Promise<void> {
    try {
      while (this.isBusy || this.#wantsAttempts()) {
        if (this.#wantsAttempts()) await this.#beginAttempts()
        if (this.#updates.length === 0 && this.attempts.size > 0) await this.#untilProgress()
        if (this.#fault !== undefined) throw this.#fault.error
        if (this.#updates.length > 0) await this.#commitUpdates()
        // A step that joins now must wait for the deferred step's commit, and so gets another runner.
        if (this.#hasDeferred) return
      }
    } catch (error) {
      this.abort()
      await this.#group.changed.until(() => this.attempts.size === 0)
      throw error
    }
  }

  abort(): void {
    for (const attempt of this.attempts) attempt.abort()
  }

  /** A draining replica lets its attempts end, and the last commit then moves the run. */
  #wantsAttempts(): boolean {
    const { scope, isDraining } = this.#host
    if (scope.cancelled || this.#group.isAbandoned) return false
    if ((isDraining() || this.#mustRequeue) && this.isBusy) return false
    return this.#waiting.length > 0 || this.#seen < this.#group.steps.length
  }

  /** Begins the attempts that are due. If nothing is left to do now, the run waits for the first retry. */
  async #beginAttempts(): Promise<void> {
    const host = this.#host
    await host.untilAssigned()
    this.#mustRequeue = false
    // An attempt may block the event loop until the run is taken over, so ownership is checked before each.
    for (const step of this.#takeDue()) {
      while (!host.isConfirmed()) await host.confirm()
      if (this.#group.isAbandoned || host.scope.cancelled) return
      this.#begin(step)
    }
    if (this.isBusy || this.#waiting.length === 0) return
    if (this.#mustRequeue) await host.requeue()
    else this.#updates.push({ step: this.#waiting.shift()! })
  }

  #begin(step: GroupStep): void {
    const host = this.#host
    if (!mayBegin(host.run(), step.operation)) this.#updates.push({ step })
    else if (host.mayAttempt(step.operation.id)) {
      void this.#attempt(step)
      host.spendToken()
    } else {
      this.#mustRequeue = true
      this.#waiting.push(step)
    }
  }

  /** Removes the steps that can begin or must be refused, and leaves the others in the order of their retries. */
  #takeDue(): GroupStep[] {
    const { steps } = this.#group
    const busy = this.attempts.size + this.#updates.length
    while (this.#seen < steps.length && busy + this.#waiting.length < MAX_OPEN_STEPS) {
      const step = steps[this.#seen++]!
      if (step.result === undefined) this.#waiting.push(step)
    }
    const delayOf = this.#delays()
    this.#waiting = this.#waiting.toSorted((a, b) => delayOf(a) - delayOf(b))
    const due = this.#waiting.filter((step) => delayOf(step) === 0).length
    return this.#waiting.splice(0, Math.min(due, MAX_STEPS_AT_ONCE - busy))
  }

  /** Returns a function that gives the milliseconds until a step's next attempt. */
  #delays(): (step: GroupStep) => number {
    const run = this.#host.run()
    const now = this.#host.now()
    const times = new Map(waitsOf(run).map(({ type, id, until }) => [id, type === 'step' ? until : now]))
    return ({ operation }) => {
      const ms = (times.get(operation.id) ?? now) - now
      return ms > 0 && mayBegin(run, operation) ? ms : 0
    }
  }

  async #attempt(step: GroupStep): Promise<void> {
    const { operation } = step
    const code = this.#host.wrapStep?.(operation, step.code) ?? step.code
    const attempt = new StepAttempt(operation, code, { ...this.#host, run: this.#host.run(), group: this.#group })
    this.attempts.add(attempt)
    try {
      const result = await (code.context?.run(() => attempt.run()) ?? attempt.run())
      // A failed step keeps its call records, because an operator can still retry it.
      const hasSucceeded = result !== undefined && 'entry' in result && !result.hasFailed
      if (result !== undefined)
        this.#updates.push({ step, result, spentRecords: hasSucceeded ? attempt.calls.records : [] })
    } catch (error) {
      this.#fault = { error }
    }
    this.attempts.delete(attempt)
    this.#group.changed.notify()
  }

  /** Waits until an attempt has ended, or another can begin. */
  async #untilProgress(): Promise<void> {
    const { changed, steps } = this.#group
    const running = this.attempts.size
    const hasRoom = (): boolean => running < MAX_STEPS_AT_ONCE && this.#wantsAttempts()
    const hasNewStep = (): boolean => this.#seen < steps.length && running + this.#waiting.length < MAX_OPEN_STEPS
    const progress = changed.until(() => this.attempts.size !== running || (hasNewStep() && hasRoom()))
    const [next] = this.#waiting
    if (next === undefined || !hasRoom()) return await progress
    await waitAtMost(Math.min(MAX_TIMEOUT_MS, this.#delays()(next)), progress, { timer: startTimer })
  }

  async #commitUpdates(): Promise<void> {
    const updates = this.#updates.splice(0, countForCommit(this.#updates))
    const isInGroup = this.#group.steps.length > 1
    const operations: StepOperation[] = updates.map(({ step, result }) => ({
      ...step.operation,
      result,
      isInGroup,
    }))
    const order = this.#host.order()
    const needsMark = isInGroup || this.#group.holdsShield
    if (needsMark && order !== 'ends') operations[0] = { ...operations[0]!, addsOrderMark: true }
    // After a wave of several steps, the answer must take a turn of the event loop, as it does in a replay.
    const mayDefer = !needsMark && order === undefined && !this.#group.lastWave.hasBranches
    if (mayDefer && this.#deferStep(updates[0]!, operations[0]!)) return
    await this.#host.commit(
      operations,
      updates.flatMap(({ spentRecords = [] }) => spentRecords),
    )
    for (const { step } of updates) {
      step.result = this.#host.takeEntry(step.operation.id)
      if (step.result === undefined) this.#waiting.push(step)
    }
  }

  /** Gives the code a success before its commit, decoded as in a replay. Returns false if it must be committed first. */
  #deferStep({ step, result, spentRecords = [] }: StepUpdate, operation: StepOperation): boolean {
    if (result === undefined || !('entry' in result) || result.hasFailed) return false
    if (result.entry.length > MAX_DEFERRED_RESULT_BYTES || !this.#host.deferStep({ operation, spentRecords }))
      return false
    step.result = withExtras(decode(result.entry) as OperationEntry)
    this.#hasDeferred = true
    return true
  }
}

function countForCommit(updates: readonly StepUpdate[]): number {
  let bytes = 0
  for (const [at, { result }] of updates.entries()) {
    if (result !== undefined && 'entry' in result) bytes += result.entry.length
    if (bytes > MAX_COMMIT_BYTES) return at + 1
  }
  return updates.length
}
