// Runs the function of one run on this replica, and carries out its effects: steps, waits, starts of children and its end.
// The driver does not hold the lock of the run's key meanwhile, so a cancel never waits for a step.
import { setTimeout as delay } from 'node:timers/promises'
import { areaLog } from '../../../node/actor/log.ts'
import { warnRarely } from '../../../node/actor/warn-rarely.ts'
import { Condition } from '../../../node/async/condition.ts'
import type { Semaphore } from '../../../node/async/semaphore.ts'
import { Cancelled, describeError } from '../../../node/errors/errors.ts'
import { withoutHiddenValues } from '../../../node/errors/hidden-values.ts'
import { CancelScope, untilCancelled } from '../../../node/scopes/cancel-scope.ts'
import { decode } from '../../../rpc/codec/codec.ts'
import type { Kind } from '../../kind/kind.ts'
import { joinId } from '../../kind/run-names.ts'
import { type EndedStatus, hasEnded } from '../../kind/run-state.ts'
import type { Heartbeat } from '../../routing/heartbeat.ts'
import type { ReplicaId } from '../../routing/replica-id.ts'
import { newId } from '../../transaction/invocation.ts'
import { showPlace } from '../format/call-site.ts'
import { cancelOf } from '../format/cancels.ts'
import { type Effects, never } from '../replay/effects.ts'
import type { Emissions } from '../replay/emissions.ts'
import { Execution } from '../replay/execution.ts'
import { type OperationResult, Journal } from '../format/journal.ts'
import { describeRun, type LocalCalls, type RunRef } from '../format/local-calls.ts'
import type { Advance, Fence, Finish, Operation, StartOperation, StepOperation } from '../format/operation-types.ts'
import { mayBegin } from '../row/operations.ts'
import type { Worker } from '../queue/worker.ts'
import { isDrivenBy, nurseryOf, type Run, type RunningRun, slotOf } from '../format/run.ts'
import { placeOfFailure } from '../format/show-run.ts'
import type { StepGroup } from '../replay/step-group.ts'
import { type DeferredStep, PendingCommit } from './pending-commit.ts'
import { type RunnerHost, StepRunner } from './step-runner.ts'
import type { StepAttempt } from '../replay/step-attempt.ts'
import { describeUnstableRead } from '../format/unstable-reads.ts'
import { isSuspect, type Suspects } from '../format/suspects.ts'
import type { TestHooks } from './test-hooks.ts'

/** The records of a step's calls to entities that one commit deletes. */
const MAX_SPENT_RECORDS = 5_000
/** A function that waits for this long outside its operations gets a warning. @limit Internal */
const STALLED_CODE_MS = 10_000
const MAX_PROBLEM_LENGTH = 2_000
/** All drivers share this error, because capturing a stack would be much of a short run's cost. */
const DRIVER_ENDED = new Cancelled('its workflow', 'the run has ended, or goes on elsewhere')

/** What the drivers of one replica share. */
export interface DriverContext {
  /** The actor's scope. */
  readonly scope: CancelScope
  readonly calls: LocalCalls
  readonly replica: () => ReplicaId
  readonly now: () => number
  readonly heartbeat: Heartbeat
  readonly suspects: Suspects
  readonly isDraining: () => boolean
  readonly workerOf: (kind: Kind) => Worker
  /** Each active driver holds a permit. This enforces `perReplica` even while a step that has lost its slot is still ending. */
  readonly permitsOf: (kind: Kind) => Semaphore
  readonly onIdle: (driver: Driver, isIdle: boolean) => void
  readonly onEnd: (kind: Kind, status: Finish['status']) => void
  /** Warns if nobody serves a child's workflow. */
  readonly checkServed: (workflow: string) => void
  readonly testHooks: TestHooks | undefined
}

export class Driver implements Effects {
  readonly ref: RunRef
  readonly emissions: Emissions
  /** Set to move the run to its key's usual replica after the current operation. */
  isMisplaced = false
  /** Set if the driver could not even store why it has ended. A new driver would fail in the same way at once. */
  hasFailed = false
  /** The driver commits no operation before this time, by `performance.now()`. */
  nextCommitAt = 0
  readonly #context: DriverContext
  readonly #scope: CancelScope
  readonly #journal: Journal
  readonly #pending: PendingCommit
  readonly #runnerHost: RunnerHost
  readonly #changed = new Condition()
  /** The run's row, as this replica has last committed it. */
  #run: Run
  /** When that commit was sent, by `performance.now()`. */
  #confirmedAt = -Infinity
  #fence: Fence
  /** The latest effect. It never rejects. */
  #effect: Promise<unknown> | undefined
  #hasPermit = false
  #runner: StepRunner | undefined
  /** Set when the code does not fit the run, or has made a mistake. */
  #problem: string | undefined
  /** Set if the run is suspected of crashing its replicas. Lets the next suspect run. */
  #endSuspectTurn: (() => void) | undefined
  #hasWarnedOfStuck = false
  /** By `performance.now()`. It is Infinity during an effect, and after the warning of a stall. */
  #effectEndedAt = Infinity

  constructor(context: DriverContext, ref: RunRef, run: Run, emissions: Emissions) {
    this.ref = ref
    this.emissions = emissions
    this.#context = context
    this.#scope = new CancelScope(context.scope)
    this.#journal = new Journal(context.calls.loadTimer, ref.path)
    this.#pending = new PendingCommit(this.#journal, ({ operation, spentRecords }) =>
      this.#commitSteps([operation], [...spentRecords]),
    )
    this.#run = run
    this.#fence = { id: run.id, progress: run.progress }
    this.#runnerHost = this.#newRunnerHost()
  }

  /** The attempt that has been running for longest. */
  get attempt(): StepAttempt | undefined {
    return this.#runner?.attempts.values().next().value
  }

  get fence(): Fence {
    return this.#fence
  }

  get hasSlot(): boolean {
    return slotOf(this.#run) !== undefined
  }

  /** Whether the run was still this replica's at the last commit. */
  get isAssigned(): boolean {
    return isDrivenBy(this.#run, this.#context.replica())
  }

  /** Resolves when the run has ended or cannot go on here, and no step of it is running. */
  async drive(): Promise<void> {
    const ended = new Promise((resolve) => this.#scope.onCancel(resolve))
    void this.#scope.run(async () => {
      await this.#runEffect(async () => await this.#load())
      this.#execute()
    })
    await ended
    await this.#effect
    // If this fails, the next driver runs the step again, as after a crash.
    await this.#pending.flush()?.catch(() => {})
    this.#endSuspectTurn?.()
    this.#releasePermit()
    this.#scope.close()
  }

  end(): void {
    this.#scope.cancel(DRIVER_ENDED)
  }

  /** Takes a row that this replica has just committed. */
  onCommit(run: Run, sentAt: number): void {
    this.#run = run
    this.#confirmedAt = sentAt
    this.#changed.notify()
    this.interrupt(run)
  }

  /** Passes a cancel on to the running steps. @param run a row that is not older than {@link attempt} */
  interrupt(run: Run): void {
    if (this.attempt === undefined) return
    if (run.id !== this.#fence.id || !isDrivenBy(run, this.#context.replica())) return this.end()
    for (const attempt of this.#runner!.attempts) {
      const cancel = cancelOf(run, attempt.operation.scopes, this.ref.kind.name)
      if (cancel !== undefined) attempt.cancel(new Cancelled(cancel.by, cancel.why))
    }
  }

  /**
   * Warns if the code waits for long outside its operations. It may be waiting for a lock that another run's function held
   * when that function was dropped from memory. Nothing releases such a lock.
   */
  warnIfStalled(): void {
    if (performance.now() - this.#effectEndedAt < STALLED_CODE_MS) return
    this.#effectEndedAt = Infinity
    this.warn(
      'waits for something that is no operation, where no cancel reaches it: move that into a step. A limiter or lock that several runs share must be inside the step too',
    )
  }

  /** Stores the name of a step that takes a while, and what the code has shown meanwhile. @throws StoreFailed */
  async showLongStep({ summary }: StepAttempt, run: RunningRun): Promise<void> {
    const { shown } = this.#pending
    if (run.longStep !== undefined && shown === undefined) return
    const isStored = await this.#context.calls.callOnce(this.ref, '$longStep', this.#fence, summary, shown)
    if (isStored) this.#pending.clearShown(shown)
  }

  async perform(operation: Operation, nurseries: readonly string[]): Promise<OperationResult> {
    return await this.#runEffect(async () => {
      await this.#closeRemovedNurseries(nurseries)
      if (this.#context.testHooks !== undefined) await this.#context.testHooks.beforeOperation(this.ref, operation)
      if (operation.type === 'start' && (await this.#deferStart(operation))) return {}
      const result = await this.#complete(operation)
      if (operation.type !== 'nursery' && operation.type !== 'cancel') this.#replayInTest(operation.id)
      return result
    })
  }

  async runSteps(group: StepGroup, nurseries: readonly string[]): Promise<void> {
    await this.#runEffect(async () => {
      await this.#closeRemovedNurseries(nurseries)
      // A step's effects must follow the starts that the code has made before it.
      if (this.#pending.starts.length > 0) await this.#commitWhenAssigned([])
      this.#runner = new StepRunner(group, this.#runnerHost)
      await this.#runner.run()
      this.#runner = undefined
    })
  }

  async finish(finish: Finish): Promise<never> {
    // A driver that has ended commits no outcome, so it leaves the step for `drive` to flush.
    const step = this.#scope.cancelled ? undefined : this.#pending.takeStep()
    return await this.#runEffect(async () => {
      await this.#closeRemovedNurseries([])
      if (step === undefined) await this.#commitWhenAssigned([finish])
      else await this.#commit([step.operation, finish], step.spentRecords)
      return this.#stopAtEnd(finish.status)
    })
  }

  async restart(args: Uint8Array): Promise<never> {
    await this.#runEffect(async () => {
      const id = newId()
      await this.#closeRemovedNurseries([])
      await this.#commitWhenAssigned([{ type: 'restart', id, args, read: this.#journal.describeRead() }])
      if (hasEnded(this.#run)) this.#stopAtEnd(this.#run.status)
      this.#fence = { ...this.#fence, id }
      await this.#untilAssigned()
      await this.#catchUp()
    })
    this.#execute()
    return await never()
  }

  async replayMismatch(problem: string): Promise<never> {
    this.#problem ??= problem
    this.#changed.notify()
    this.#runner?.abort()
    await this.#effect
    return await this.#runEffect(async () => await this.#giveUp(problem))
  }

  async replay(): Promise<never> {
    return await this.#runEffect(async () => this.#stop())
  }

  show(shown: Uint8Array | undefined): void {
    this.#pending.shown = shown
  }

  warn(text: string): void {
    warnRarely(this.ref.kind, 'store', `${describeRun(this.ref)} ${text}`)
  }

  #execute(): void {
    void new Execution(this.ref.kind, this.ref.key, this.#run, this.#journal, this).run()
  }

  /** In a test mesh, ends the driver after a wait, so that the run replays as it would after a long wait. */
  #replayInTest(id: string): void {
    if (this.#problem === undefined && this.#context.testHooks?.replaysAfter(this.ref, this.#run, id)) this.#stop()
  }

  #newRunnerHost(): RunnerHost {
    const { now, heartbeat, isDraining, workerOf, testHooks } = this.#context
    const worker = workerOf(this.ref.kind)
    return {
      workflow: this.ref.kind.name,
      key: this.ref.key,
      scope: this.#scope,
      emissions: this.emissions,
      now,
      heartbeat,
      isDraining,
      run: () => this.#run,
      untilAssigned: () => this.#untilAssigned(),
      isConfirmed: () => heartbeat.covers(this.#confirmedAt),
      confirm: () => this.#confirm(),
      mayAttempt: (id) => worker.mayAttempt(this.ref.path, this.#run, id),
      spendToken: () => worker.spendToken(this.ref.path, this.#run),
      requeue: () => this.#requeue(),
      deferStep: (step) => this.#deferStep(step),
      commit: (operations, spentRecords) => this.#commitSteps(operations, [...spentRecords]),
      wrapStep: testHooks?.wrapStep.bind(testHooks, this),
      order: () => this.#journal.order,
      takeEntry: (id) => this.#journal.take(id),
    }
  }

  /** Runs an effect, after the commit of a deferred step. Never settles once the driver has ended. */
  #runEffect<T>(work: () => Promise<T>): Promise<T> {
    if (this.#scope.cancelled) return never()
    return this.#supervise(this.#pending.flush()?.then(work) ?? work())
  }

  /** Awaits an effect. If the effect fails, the driver gives the run up, and the workflow's code never sees the error. */
  async #supervise<T>(work: Promise<T>): Promise<T> {
    const effect = work
      .catch(async (error: unknown) => {
        if (!this.#scope.cancelled) await this.#giveUp(this.#problem ?? `it cannot go on: ${describeError(error)}`)
      })
      .catch((error: unknown) => {
        this.hasFailed = !this.#scope.cancelled
        if (this.hasFailed)
          areaLog('store').warn(`${describeRun(this.ref)} is left to its next check: ${describeError(error)}`)
        this.end()
      })
    this.#effect = effect
    this.#effectEndedAt = Infinity
    const value = await effect
    if (this.#effect === effect) this.#effectEndedAt = performance.now()
    return this.#scope.cancelled ? await never() : (value as T)
  }

  async #load(): Promise<void> {
    await this.#untilAssigned()
    // Whoever has started this run could not be told.
    const refusal = this.#run.isStrict === true && this.#run.progress === 0 && describeUnstableRead(this.ref.kind)
    if (typeof refusal === 'string') await this.#giveUp(refusal)
    if (isSuspect(this.#run)) await this.#takeSuspectTurn()
    await this.#catchUp()
  }

  /** Waits until no other suspect runs here, and stores that this run has its turn. A cancelled run need not wait. */
  async #takeSuspectTurn(): Promise<void> {
    const wait = new CancelScope(this.#scope)
    void this.#changed.until(() => this.#run.cancel !== undefined).then(() => wait.cancel())
    try {
      this.#endSuspectTurn = await this.#context.suspects.takeTurn(this.#run, wait)
    } catch {
      // Only a cancel ends the wait: the driver's or the run's.
      this.#scope.throwIfCancelled()
    } finally {
      wait.close()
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

  async #requeue(): Promise<void> {
    const isOwn = await this.#context.calls.call(this.ref, '$requeue', this.#fence)
    if (!isOwn) this.#stop()
    // A suspect must wait for its turn again.
    if (isSuspect(this.#run)) this.#stop()
  }

  /** Defers a step's commit for a turn of the event loop, so that the run's end can share it. Returns false if it cannot wait. */
  #deferStep(step: DeferredStep): boolean {
    if (this.#run.nurseries.length > 0 || this.#scope.cancelled || step.spentRecords.length > MAX_SPENT_RECORDS)
      return false
    this.#pending.addStep(step)
    setImmediate(() => {
      if (this.#pending.step === step && !this.#scope.cancelled) void this.#supervise(this.#pending.flush()!)
    })
    return true
  }

  /** Commits an operation, and again each time that the run wakes, until the journal has the operation's result. */
  async #complete(operation: Operation): Promise<OperationResult> {
    for (;;) {
      await this.#commitWhenAssigned([operation])
      await this.#catchUp()
      const entry = this.#journal.take(operation.id)
      if (entry !== undefined) return entry
    }
  }

  async #commitSteps(operations: readonly StepOperation[], spentRecords: string[]): Promise<void> {
    await this.#commit(operations, spentRecords.splice(0, MAX_SPENT_RECORDS))
    while (spentRecords.length > 0 && this.isAssigned) await this.#commit([], spentRecords.splice(0, MAX_SPENT_RECORDS))
    await this.#catchUp()
  }

  /** Keeps a child's start for the next commit. Returns false if the start may have to wait or to throw. */
  async #deferStart(operation: StartOperation): Promise<boolean> {
    this.#context.checkServed(operation.workflow)
    if (this.#pending.isFull) await this.#commitWhenAssigned([])
    const { open, atOnce } = nurseryOf(this.#run, operation.nursery)!
    if (open + this.#pending.starts.length >= atOnce || !mayBegin(this.#run, operation)) return false
    this.#pending.addStart(operation)
    return true
  }

  async #commitWhenAssigned(last: Advance['operations']): Promise<void> {
    await this.#untilAssigned()
    await this.#commit(last)
  }

  /** Cancels and awaits the children of open nurseries that changed code no longer enters. @param nurseries those that the code is in */
  async #closeRemovedNurseries(nurseries: readonly string[]): Promise<void> {
    const removed = this.#run.nurseries.filter(({ id }) => !nurseries.includes(id))
    for (const { id } of removed.toReversed())
      await this.#complete({ type: 'join', id: joinId(id), scopes: [], nursery: id, hasFailed: true })
  }

  /** Commits the deferred starts and then `last`, in one transaction. Stops if the driver is fenced out. */
  async #commit(last: Advance['operations'], spentRecords: readonly string[] = []): Promise<void> {
    const { calls, scope, isDraining } = this.#context
    const gapMs = this.nextCommitAt - performance.now()
    if (gapMs > 0) await delay(gapMs)
    const operations = [...this.#pending.starts, ...last]
    const isLeaving = this.isMisplaced || isDraining() || scope.cancelled
    const { shown } = this.#pending
    const advance = { operations, isBusy: this.#runner?.isBusy === true, isLeaving, spentRecords, shown }
    const isCommitted = await calls.call(this.ref, '$advance', this.#fence, advance)
    if (!isCommitted) this.#stop()
    this.#pending.clearStarts()
    this.#pending.clearShown(shown)
    this.isMisplaced = false
    this.#fence = { id: this.#fence.id, progress: this.#fence.progress + 1 }
    this.#endSuspectTurn?.()
    if (this.#run.status === 'stuck') this.#warnOfStuck(this.#run.problem)
  }

  #warnOfStuck(problem: string): void {
    if (!this.#hasWarnedOfStuck) areaLog('store').warn(`${describeRun(this.ref)} is stuck, because ${problem}`)
    this.#hasWarnedOfStuck = true
  }

  async #catchUp(): Promise<void> {
    await this.#context.calls.retrying(this.#scope, async () => await this.#journal.catchUp(this.#run))
  }

  /**
   * Waits until the run is this replica's and has a permit. Meanwhile the function stays in memory for a while, which saves
   * a replay if the run continues here soon.
   */
  async #untilAssigned(): Promise<void> {
    const { onIdle, permitsOf, heartbeat } = this.#context
    while (!this.isAssigned || !this.#hasPermit) {
      if (!this.isAssigned) {
        this.#releasePermit()
        onIdle(this, true)
        await untilCancelled(
          this.#scope,
          this.#changed.until(() => this.isAssigned || this.#problem !== undefined),
        )
        onIdle(this, false)
        if (this.#problem !== undefined) await this.#giveUp(this.#problem)
        if (this.#run.wait?.type === 'step') this.#replayInTest(this.#run.wait.id)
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

  /** Leaves the run to a replica with other code. Without such a replica, the run becomes stuck. */
  async #giveUp(problem: string): Promise<never> {
    const text = withoutHiddenValues(problem).slice(0, MAX_PROBLEM_LENGTH).toWellFormed()
    const isStuck = await this.#context.calls.call(this.ref, '$misfit', this.#fence, text)
    if (isStuck) this.#warnOfStuck(text)
    return this.#stop()
  }

  /** Counts the run's end, and stops. Logs the error of a run without a parent, because nobody may be awaiting its result. */
  #stopAtEnd(status: EndedStatus): never {
    const run = this.#run
    this.#context.onEnd(this.ref.kind, run.status === 'failed' ? 'failed' : status)
    if (run.status === 'failed' && run.parent === undefined) {
      const { error } = decode(run.outcome) as { error: unknown }
      areaLog('store').warn(
        `${describeRun(this.ref)} has failed: ${describeError(error)}${showPlace(placeOfFailure(run))}`,
      )
    }
    return this.#stop()
  }

  #stop(): never {
    this.end()
    throw this.#scope.reason!
  }
}
