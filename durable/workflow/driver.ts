// Runs the function of one run on this replica, without holding the run's key. So a cancel never waits for a step.
import { areaLog } from '../../node/actor/log.ts'
import { Condition } from '../../node/async/condition.ts'
import type { Semaphore } from '../../node/async/semaphore.ts'
import { Cancelled, describeError } from '../../node/errors/errors.ts'
import { withoutHiddenValues } from '../../node/errors/hidden-values.ts'
import { CancelScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { decode } from '../../rpc/codec/codec.ts'
import type { Kind } from '../kind/kind.ts'
import { joinId } from '../kind/run-names.ts'
import type { Heartbeat } from '../routing/heartbeat.ts'
import type { ReplicaId } from '../routing/replica-id.ts'
import { cancelOf } from './cancels.ts'
import type { Emissions } from './emissions.ts'
import { type Effects, type Ending, Execution, never } from './flow.ts'
import { Journal } from './journal.ts'
import { describeRun, type LocalCalls, type RunRef } from './local-calls.ts'
import type { Fence, Finish, Operation, StartOperation, StepOperation } from './operation-types.ts'
import { mayBegin } from './operations.ts'
import { isDrivenBy, nurseryOf, type Run } from './run.ts'
import { StepAttempt, type StepCode } from './step.ts'
import { isSuspect, type Suspects } from './suspects.ts'

/** Starts of children that share a commit, and the size of their arguments. */
const MAX_DEFERRED_STARTS = 256
const MAX_DEFERRED_BYTES = 4 * 1024 * 1024
/** Records of calls that one commit deletes. */
const MAX_SPENT_RECORDS = 5_000
const MAX_PROBLEM_LENGTH = 2_000
/** Shared, because a stack for each would be much of a short run's cost. */
const DRIVER_ENDED = new Cancelled('its workflow', 'the run has ended, or goes on elsewhere')

/** What the drivers of one replica share. */
export interface DriverContext {
  /** The actor's. */
  readonly scope: CancelScope
  readonly calls: LocalCalls
  readonly replica: () => ReplicaId
  readonly now: () => number
  readonly heartbeat: Heartbeat
  readonly suspects: Suspects
  readonly isDraining: () => boolean
  /** Limits the drivers of a workflow that are at work. */
  readonly permitsOf: (kind: Kind) => Semaphore
  readonly onIdle: (driver: Driver, isIdle: boolean) => void
  readonly onEnd: (kind: Kind, status: Finish['status']) => void
  /** Warns if nobody serves a child's workflow. */
  readonly checkServed: (workflow: string) => void
}

export class Driver implements Effects {
  readonly ref: RunRef
  readonly emissions: Emissions
  /** The attempt that is running. */
  attempt: StepAttempt | undefined
  /** Set to move the run to its key's usual replica after the current operation. */
  isMisplaced = false
  /** Set if it could not even record why it has ended. A new driver would fail in the same way at once. */
  hasFailed = false
  readonly #context: DriverContext
  readonly #scope: CancelScope
  readonly #journal: Journal
  readonly #changed = new Condition()
  /** As this replica has last committed it. */
  #run: Run
  /** When that commit was sent, by `performance.now()`. */
  #confirmedAt = -Infinity
  #fence: Fence
  /** Starts that the code has gone past. They commit before any other effect, so a crash loses nothing. */
  #deferred: StartOperation[] = []
  #effect: Promise<unknown> | undefined
  #hasPermit = false
  /** The records of a finished step's calls, which the next commits delete. */
  #spentRecords: string[] = []
  /** Set for a suspect. It lets the next one run. */
  #endTurn: (() => void) | undefined
  #hasWarned = false

  constructor(context: DriverContext, ref: RunRef, run: Run, emissions: Emissions) {
    this.ref = ref
    this.emissions = emissions
    this.#context = context
    this.#scope = new CancelScope(context.scope)
    this.#journal = new Journal(context.calls.loadTimer, ref.path)
    this.#run = run
    this.#fence = { id: run.id, progress: run.progress }
  }

  get fence(): Fence {
    return this.#fence
  }

  /** Whether the run was still this replica's at the last commit. */
  get isAssigned(): boolean {
    return isDrivenBy(this.#run, this.#context.replica())
  }

  /** Resolves when the run has ended or cannot go on here, and no step of it is running. */
  async drive(): Promise<void> {
    const ended = new Promise((resolve) => this.#scope.onCancel(resolve))
    void this.#scope.run(async () => {
      await this.#guard(async () => await this.#load())
      await new Execution(this.ref.kind, this.ref.key, this.#run, this.#journal, this).run()
    })
    await ended
    await this.#effect
    this.#endTurn?.()
    this.#releasePermit()
    this.#scope.close()
  }

  end(): void {
    this.#scope.cancel(DRIVER_ENDED)
  }

  /** Takes a row that this replica has just committed. */
  noteCommit(run: Run, sentAt: number): void {
    this.#run = run
    this.#confirmedAt = sentAt
    this.#changed.notify()
    this.interrupt(run)
  }

  /** Passes a cancel on to the running step. @param run a row that is not older than that step */
  interrupt(run: Run): void {
    const { attempt } = this
    if (attempt === undefined) return
    if (run.id !== this.#fence.id || !isDrivenBy(run, this.#context.replica())) return this.end()
    const cancel = cancelOf(run, attempt.operation.scopes, this.ref.kind.name)
    if (cancel !== undefined) attempt.cancel(new Cancelled(cancel.by, cancel.why))
  }

  async perform(operation: Operation, blocks: readonly string[], step?: StepCode): Promise<Ending> {
    return await this.#guard(async () => {
      await this.#closeStrays(blocks)
      if (operation.type === 'start' && (await this.#defer(operation))) return {}
      return await this.#complete(operation, step)
    })
  }

  async finish(finish: Finish): Promise<never> {
    return await this.#guard(async () => {
      await this.#closeStrays([])
      await this.#untilAssigned()
      await this.#commit(finish)
      this.#reportEnd(finish)
      return this.#stop()
    })
  }

  async misfit(problem: string): Promise<never> {
    return await this.#guard(async () => await this.#giveUp(problem))
  }

  /** Runs an effect. If it fails, the driver ends, and the workflow's code hears nothing. */
  async #guard<T>(work: () => Promise<T>): Promise<T> {
    if (this.#scope.cancelled) return await never()
    const effect = work()
      .catch(async (error: unknown) => {
        if (!this.#scope.cancelled) await this.#giveUp(`it cannot go on: ${describeError(error)}`)
      })
      .catch((error: unknown) => {
        this.hasFailed = !this.#scope.cancelled
        if (this.hasFailed)
          areaLog('store').warn(`${describeRun(this.ref)} is left to its next check: ${describeError(error)}`)
        this.end()
      })
    this.#effect = effect
    const value = await effect
    return this.#scope.cancelled ? await never() : (value as T)
  }

  async #load(): Promise<void> {
    await this.#untilAssigned()
    if (isSuspect(this.#run)) await this.#takeTurn()
    await this.#catchUp()
  }

  /** Waits until no other suspect runs here, and stores that this one does. A cancelled run need not wait. */
  async #takeTurn(): Promise<void> {
    const line = new CancelScope(this.#scope)
    void this.#changed.until(() => this.#run.cancel !== undefined).then(() => line.cancel())
    try {
      this.#endTurn = await this.#context.suspects.takeTurn(this.#run, line)
    } catch {
      // Only a cancel ends the wait: the driver's or the run's.
      this.#scope.throwIfCancelled()
    } finally {
      line.close()
    }
    await this.#confirm()
  }

  /** Asks the store whether the run is still this replica's, and stops if it is not. */
  async #confirm(): Promise<void> {
    const { calls, heartbeat } = this.#context
    await calls.retrying(this.#scope, async () => await untilCancelled(this.#scope, heartbeat.ensure()))
    const isOwn = await calls.call(this.ref, '$confirm', this.#fence)
    if (!isOwn) this.#stop()
  }

  /** Repeats an operation, with the run's waits in between, until the journal has its end. */
  async #complete(operation: Operation, step?: StepCode): Promise<Ending> {
    // A step's effects must follow the starts that the code has made before it.
    if (step !== undefined && this.#deferred.length > 0) await this.#commitDeferred()
    for (;;) {
      await this.#untilAssigned()
      const mayAttempt = operation.type === 'step' && this.#isDue(operation)
      if (mayAttempt && !this.#context.heartbeat.covers(this.#confirmedAt)) {
        await this.#confirm()
        continue
      }
      await this.#commit(mayAttempt ? await this.#attempt(operation, step!) : operation)
      while (this.#spentRecords.length > 0) await this.#commitDeferred()
      await this.#catchUp()
      const entry = this.#journal.take(operation.id)
      if (entry !== undefined) return entry
    }
  }

  #isDue(operation: StepOperation): boolean {
    const { wait } = this.#run
    if (wait?.id === operation.id && wait.type === 'step' && wait.until > this.#context.now()) return false
    return mayBegin(this.#run, operation)
  }

  async #attempt(operation: StepOperation, code: StepCode): Promise<StepOperation> {
    const { kind, key } = this.ref
    const { now, heartbeat } = this.#context
    const context = { workflow: kind.name, key, run: this.#run, scope: this.#scope, now, heartbeat }
    this.attempt = new StepAttempt(operation, code, { ...context, emissions: this.emissions })
    try {
      const result = await this.attempt.run()
      // An operator can still retry a step that has failed.
      if ('entry' in result && !result.hasFailed) this.#spentRecords = this.attempt.calls.records
      return { ...operation, result }
    } finally {
      this.attempt = undefined
    }
  }

  /** Keeps a child's start for the next commit. Returns false if the start may have to wait or to throw. */
  async #defer(operation: StartOperation): Promise<boolean> {
    this.#context.checkServed(operation.workflow)
    const bytes = this.#deferred.reduce((sum, start) => sum + start.bytes, 0)
    if (this.#deferred.length >= MAX_DEFERRED_STARTS || bytes > MAX_DEFERRED_BYTES) await this.#commitDeferred()
    const { open, atOnce } = nurseryOf(this.#run, operation.nursery)!
    if (open + this.#deferred.length >= atOnce || !mayBegin(this.#run, operation)) return false
    this.#deferred.push({ ...operation, isDeferred: true })
    return true
  }

  async #commitDeferred(): Promise<void> {
    await this.#untilAssigned()
    await this.#commit()
  }

  /** Cancels and awaits the children of nurseries that the code is not in, as after it has been changed. */
  async #closeStrays(blocks: readonly string[]): Promise<void> {
    const strays = this.#run.nurseries.filter(({ id }) => !blocks.includes(id))
    for (const { id } of strays.toReversed())
      await this.#complete({ type: 'join', id: joinId(id), scopes: [], nursery: id, hasFailed: true })
  }

  async #commit(...last: (Operation | Finish)[]): Promise<void> {
    const { calls, scope, isDraining } = this.#context
    const operations = [...this.#deferred, ...last]
    const isLeaving = this.isMisplaced || isDraining() || scope.cancelled
    const spent = this.#spentRecords.splice(0, MAX_SPENT_RECORDS)
    const hasPassed = await calls.call(this.ref, '$advance', this.#fence, operations, isLeaving, spent)
    if (!hasPassed) this.#stop()
    this.#deferred = []
    this.isMisplaced = false
    this.#fence = { id: this.#fence.id, progress: this.#fence.progress + 1 }
    this.#endTurn?.()
    if (this.#run.status === 'stuck') this.#warnOfStuck(this.#run.problem)
  }

  #warnOfStuck(problem: string): void {
    if (!this.#hasWarned) areaLog('store').warn(`${describeRun(this.ref)} is stuck, because ${problem}`)
    this.#hasWarned = true
  }

  async #catchUp(): Promise<void> {
    await this.#context.calls.retrying(this.#scope, async () => await this.#journal.catchUp(this.#run))
  }

  /**
   * Waits until the run is this replica's and has a permit. Meanwhile its function stays in memory for a while, which spares
   * a replay if it goes on here soon.
   */
  async #untilAssigned(): Promise<void> {
    const { onIdle, permitsOf, heartbeat } = this.#context
    while (!this.isAssigned || !this.#hasPermit) {
      if (!this.isAssigned) {
        this.#releasePermit()
        onIdle(this, true)
        await untilCancelled(
          this.#scope,
          this.#changed.until(() => this.isAssigned),
        )
        onIdle(this, false)
      }
      heartbeat.start()
      await permitsOf(this.ref.kind).acquire(this.#scope)
      this.#hasPermit = true
    }
    const { id, progress } = this.#run
    if (id !== this.#fence.id || progress !== this.#fence.progress) this.#stop()
    this.#scope.throwIfCancelled()
  }

  #releasePermit(): void {
    if (this.#hasPermit) this.#context.permitsOf(this.ref.kind).release()
    this.#hasPermit = false
  }

  async #giveUp(problem: string): Promise<never> {
    const text = withoutHiddenValues(problem).slice(0, MAX_PROBLEM_LENGTH).toWellFormed()
    const isStuck = await this.#context.calls.call(this.ref, '$misfit', this.#fence, text)
    if (isStuck) this.#warnOfStuck(text)
    return this.#stop()
  }

  /** Counts the end, and logs the error of a topmost run, for which nobody may be waiting. A child's goes to its parent. */
  #reportEnd({ status, outcome }: Finish): void {
    const hasFailed = this.#run.status === 'failed'
    this.#context.onEnd(this.ref.kind, hasFailed ? 'failed' : status)
    if (!hasFailed || this.#run.parent !== undefined) return
    areaLog('store').warn(
      `${describeRun(this.ref)} has failed: ${describeError((decode(outcome) as { error: unknown }).error)}`,
    )
  }

  #stop(): never {
    this.end()
    throw this.#scope.reason!
  }
}
