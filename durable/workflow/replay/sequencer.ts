// Puts the operations of one execution in order, and gives each its stored result or passes it to the driver.
// An overlap that cannot work makes the run stuck. No promise settles after that, so no `catch` can hide the mistake.
import { Condition } from '../../../node/async/condition.ts'
import { describeError } from '../../../node/errors/errors.ts'
import { isObject } from '../../../node/errors/is-error.ts'
import { SavedContext } from '../../../node/scopes/saved-context.ts'
import { InstanceRefused } from '../../../rpc/codec/unsupported-values.ts'
import { nameOf } from '../../kind/run-names.ts'
import { Invocation } from '../../transaction/invocation.ts'
import type { Surroundings } from './branches.ts'
import { currentSite, placeOfError, showCallSite, showPlace } from '../format/call-site.ts'
import { type Effects, never } from './effects.ts'
import type { OperationResult, OperationEntry } from '../format/journal.ts'
import { SAME_NAME_CURE, SameNameSteps } from './same-name-steps.ts'
import type { Operation, StepOperation } from '../format/operation-types.ts'
import { afterMicrotasks, type PromiseWatch } from './promise-watch.ts'
import type { Replay } from './replay.ts'
import { type Run, RUN_SCOPE } from '../format/run.ts'
import type { GroupStep } from './group-step.ts'
import { allowsLateRace } from './older-orders.ts'
import type { StepGroup } from './step-group.ts'
import type { StepCode } from './step-attempt.ts'
import { RACE_CURE, Steps } from './steps.ts'

const OVERLAP_CURE =
  'only steps can run together: await each wait in turn, give receive a list of names or a timeoutMs, and start concurrent children in one flow.nursery'

export class Sequencer {
  /** The open nurseries. */
  nurseries: readonly string[] = []
  /** When the last operation has ended, in milliseconds since 1970. */
  time: number
  /** Set after `flow.restart`. Only clean-up may follow. */
  isRestarting = false
  readonly #replay: Replay
  readonly #effects: Effects
  readonly #steps: Steps
  readonly #watch: PromiseWatch
  readonly #sameNameSteps: SameNameSteps
  /** The failed steps, by their errors. */
  readonly #failedSteps = new WeakMap<object, GroupStep>()
  readonly #hasShown: boolean
  readonly #isStrict: boolean
  /** The open operation of `runExclusive`. */
  #exclusive: { readonly id: string; readonly ended: Promise<unknown> } | undefined
  /** Settles after the last operation of `runInOrder`. */
  #queue: Promise<unknown> = Promise.resolve()
  /** Where the code has called the open exclusive operation, or the open group's first step. A replayed call has no site. */
  #site: Error | undefined
  #openShields = 0
  readonly #shieldClosed = new Condition()
  #isHalted = false
  #hasRunSteps = false
  /** The last result of `flow.now()`. */
  #timeRead: number | undefined

  constructor(run: Run, replay: Replay, effects: Effects, watch: PromiseWatch) {
    this.time = Math.max(run.round?.at ?? run.begunAt ?? 0, replay.retries.time)
    this.#replay = replay
    this.#effects = effects
    this.#hasShown = run.shown !== undefined
    this.#isStrict = run.isStrict === true
    this.#watch = watch
    this.#sameNameSteps = new SameNameSteps(watch)
    this.#steps = new Steps(replay, watch, {
      untilEarlierOperations: () => this.#queue,
      run: (group) => this.#runSteps(group),
      replayMismatch: (problem) => this.replayMismatch(problem),
      refuse: (text) => this.refuse(text),
      warn: (text) => effects.warn(text),
      onResult: (result) => this.#markPassed(result),
      onAnswer: (step) => this.#recordAnswered(step),
      skipReplacement: (operation) => this.#skipReplacement(operation),
    })
  }

  /** Serves `flow.now()`. */
  readTime(): number {
    this.#timeRead = this.time
    this.#effects.observer?.recordTimeRead(this.time)
    if (this.#replay.isOver && this.time < this.#replay.retries.withheldTime)
      this.#effects.warn(
        `gets the time from before its retry from flow.now()${showCallSite(currentSite())}, because its failed step may have passed that to an entity. Where a step needs the present, use Date.now() inside it`,
      )
    return this.time
  }

  /** Runs a step, together with any others that are open. */
  step(operation: StepOperation, given: StepCode, around: Surroundings): Promise<OperationResult> {
    if (!this.#admits(operation, around)) return never()
    const result = this.#take(operation)
    const branch = this.#checkNumbering(operation, given, result)
    if (this.#isHalted) return never()
    const isFirst = this.#steps.group === undefined
    if (isFirst) this.#site = given.site
    // The group runs in the async context of its first step.
    return this.#watch.outside(() => {
      const context = isFirst || result !== undefined ? undefined : new SavedContext()
      const hasReadTime = (): boolean => this.#timeRead === this.time
      const code = { ...given, branch, context, hasReadTime, refuse: (text: string) => this.refuse(text) }
      return new Promise((answer) => this.#steps.add({ operation, code, answer, result }))
    })
  }

  /**
   * Returns a promise if a retried step must wait until the other branches have used their stored steps. The next steps of
   * its branch could otherwise take the numbers of those stored steps. The wait also ends when no branch has a further step,
   * so that changed code gets a mismatch and does not hang.
   */
  holdRetry(id: string): Promise<void> | undefined {
    const reached = this.#replay.retries.untilReached(id)
    return reached && this.#watch.outside(() => Promise.race([reached, this.#steps.untilNoMoreSteps()]))
  }

  /** Runs an operation that nothing may overlap: a sleep, a receive, or a nursery's opening, `next` or join. */
  async runExclusive(operation: Operation, around: Surroundings): Promise<OperationResult> {
    if (this.#watch.mayHaveStragglers && Invocation.current() === undefined) await this.#steps.untilNoMoreSteps()
    if (!this.#admits(operation, around)) return await never()
    // A failed step's own promise does not count, because the code may still await it after this operation.
    const unhandled = this.#watch.findUnhandled().find(({ isOperation }) => !isOperation)
    if (unhandled !== undefined && around.scopes[0] === RUN_SCOPE) return await this.#refuseUnhandled(unhandled.error)
    const ended = this.#queue.then(async () => await this.#match(operation))
    this.#watch.mayHaveStragglers = false
    this.#exclusive = { id: operation.id, ended }
    this.#site = this.#replay.hasEnded(operation.id) ? undefined : currentSite()
    const result = await ended
    this.#exclusive = undefined
    this.#markPassed(result)
    return this.#isHalted ? await never() : this.#answer(operation, result)
  }

  /** Runs a start or cancel of children. The code may overlap these operations, because they run in the order of their calls. */
  async runInOrder(operation: Operation, around: Surroundings): Promise<OperationResult> {
    const { group, answering } = this.#steps
    if (this.#watch.mayHaveStragglers && (group ?? answering) !== undefined && Invocation.current() === undefined)
      await this.#steps.untilNoMoreSteps()
    if (!this.#admits(operation, around)) return await never()
    const ended = this.#queue.then(async () => await this.#match(operation))
    this.#queue = ended
    // The code need not await this operation, so only the call is at the same point of every replay.
    this.#passForRetries(operation.id)
    const result = await ended
    return this.#isHalted ? await never() : this.#answer(operation, result)
  }

  /** Runs the body of a shield. */
  async shield(body: () => Promise<unknown>, { scopes }: Surroundings): Promise<unknown> {
    const mayWait = scopes.length > 0 && Invocation.current() === undefined
    const held = mayWait ? this.#watch.outside(() => this.#steps.holdShield()) : undefined
    this.#openShields += 1
    try {
      if (held !== undefined) await held
      return await body()
    } finally {
      this.#openShields -= 1
      this.#shieldClosed.notify()
    }
  }

  /** Waits for the operations that a nursery's block has left open. */
  async untilOperationsEnded(): Promise<void> {
    for (const open of [this.#exclusive?.ended, this.#steps.ended, this.#queue]) await open
  }

  /** Called when the function has ended. After an error, waits for shields and running steps. Any other open operation is a mistake. */
  async close(hasThrown: boolean): Promise<void> {
    if (hasThrown) await this.#untilCleanedUp()
    else if (this.#watch.mayHaveStragglers) await this.#steps.untilNoMoreSteps()
    else if (this.#steps.answering !== undefined) await this.#steps.answering
    if (this.#isHalted) return await never()
    const open = this.#exclusive?.id ?? (hasThrown ? undefined : this.#openStep()) ?? this.nurseries.at(-1)
    if (open !== undefined)
      return await this.replayMismatch(
        `the function has ${hasThrown ? 'thrown' : 'returned'} during ${describe(open, this.#site)}: await each operation and branch, also the losers of a race, and write await Promise.all(items.map(…)) instead of items.forEach(…)`,
      )
    if (this.#openShields > 0)
      return await this.replayMismatch('the function has returned during a flow.shield: await that')
    this.#halt()
    await this.#steps.ended
    await afterMicrotasks()
    const [unhandled] = this.#watch.findUnhandled()
    if (unhandled === undefined) return
    if (hasThrown) this.#effects.warn(`has another error: ${this.#describeUnhandled(unhandled.error)}`)
    else await this.#refuseUnhandled(unhandled.error)
  }

  replayMismatch(problem: string): Promise<never> {
    this.#halt()
    return this.#watch.outside(() => this.#effects.replayMismatch(problem))
  }

  /** Gives a strict run up. Any other goes on after a warning. @param text the rest of a sentence that begins with the run */
  refuse(text: string): void {
    if (!this.#isStrict) this.#effects.warn(text)
    else if (!this.#isHalted) void this.replayMismatch(`it ${text}`)
  }

  /**
   * Encodes a value that leaves the function. If it has an instance with methods, this gives the run up and returns
   * undefined. That is a mistake in the code, for which a `catch` must not undo finished steps.
   */
  encode<T>(encode: () => T): T | undefined {
    try {
      return encode()
    } catch (error) {
      if (!(error instanceof InstanceRefused)) throw error
      void this.replayMismatch(error.message)
      return undefined
    }
  }

  /** Refuses a race of steps that have been answered already. */
  refuseLateRace(): void {
    if (allowsLateRace(this.#replay) || this.#isHalted) return
    const race = `a Promise.race or Promise.any${showCallSite(currentSite())}`
    void this.replayMismatch(`${race} comes after the wave in which its steps have ended: ${RACE_CURE}`)
  }

  /** Waits for the other branches after one branch's error has ended the function. Their next steps throw `Cancelled`. */
  async #untilCleanedUp(): Promise<void> {
    this.#steps.hasFunctionThrown = true
    do {
      await this.#shieldClosed.until(() => this.#openShields === 0)
      if (this.#steps.group?.phase !== 'running') await this.#steps.untilNoMoreSteps()
    } while (this.#openShields > 0)
  }

  /**
   * Refuses a rejection that nothing handles. `PromiseWatch` can miss a handler that the code adds while a step runs. So an
   * execution that has run steps first asks for a replay, and only that replay makes the run stuck.
   */
  #refuseUnhandled(error: unknown): Promise<never> {
    this.#halt()
    if (this.#hasRunSteps) return this.#watch.outside(() => this.#effects.replay!())
    return this.replayMismatch(
      `${this.#describeUnhandled(error)}: catch its error, or await it, as in await Promise.all(items.map(…)) instead of items.forEach(…)`,
    )
  }

  #describeUnhandled(error: unknown): string {
    const step = isObject(error) ? this.#failedSteps.get(error) : undefined
    const place = showPlace(placeOfError(step?.code.site) ?? step?.result!.place ?? placeOfError(error))
    const what = step === undefined ? 'a branch' : `the step '${step.code.name}'`
    return `nothing has awaited ${what}${place}, which has failed (${describeError(error)})`
  }

  /** Returns the branch to store with a step, if its number depends on timing. */
  #checkNumbering({ id }: StepOperation, { name }: StepCode, stored: OperationResult | undefined): string | undefined {
    const { branch, maySwap, hasSwapped } = this.#sameNameSteps.check(name, id, stored, this.#steps.group !== undefined)
    if (maySwap !== true && hasSwapped !== true) return branch
    const calls = `calls several steps ${describe(id, currentSite())} in an order that depends on timing`
    if (hasSwapped === true)
      void this.replayMismatch(
        `it ${calls}, and this replay would swap their results. For new runs, ${SAME_NAME_CURE}. For this one, 'greenroom runs retry' replays it again`,
      )
    else this.#effects.warn(`${calls}, so a replay could swap their results: ${SAME_NAME_CURE}`)
    return branch
  }

  #runSteps(group: StepGroup): Promise<void> {
    this.#hasRunSteps = this.#effects.replay !== undefined
    return this.#watch.pauseFor(() => this.#effects.runSteps(group, this.nurseries))
  }

  #perform(operation: Operation, nurseries: readonly string[]): Promise<OperationResult> {
    return this.#watch.pauseFor(() => this.#effects.perform(operation, nurseries))
  }

  #halt(): void {
    this.#isHalted = true
    this.#steps.abandon()
    this.#watch.stop()
  }

  /** Whether an operation may begin. A mistake in the code also gives the run up. */
  #admits(operation: Operation, around: Surroundings): boolean {
    if (this.#isHalted) return false
    const isNewWait = operation.type !== 'step' && !this.#replay.hasEnded(operation.id)
    if (this.#steps.hasFunctionThrown && isNewWait && around.scopes[0] === RUN_SCOPE) return false
    const mistake = this.#findMistake(operation, around)
    if (mistake !== undefined) void this.replayMismatch(`${describe(operation.id, currentSite())} ${mistake}`)
    else if (operation.type !== 'step') this.#steps.releaseAll()
    return mistake === undefined
  }

  #findMistake({ type }: Operation, { nurseries, scopes }: Surroundings): string | undefined {
    const outer = this.#steps.group && Invocation.current()
    if (outer !== undefined)
      return `is inside the step '${outer.of.name}', where flow cannot be used: move it out of that step, or use plain code there`
    const other =
      this.#exclusive?.id ?? (type === 'step' ? undefined : this.#openStep()) ?? this.nurseries[nurseries.length]
    if (other !== undefined) return `overlaps '${nameOf(other)}', but ${OVERLAP_CURE}`
    if (this.isRestarting && scopes[0] === RUN_SCOPE && type !== 'join')
      return 'comes after flow.restart: write return flow.restart(…), and put clean-up into flow.shield'
    return undefined
  }

  #openStep(): string | undefined {
    return this.#steps.group?.steps[0]!.operation.id
  }

  /** Returns an operation's stored or declared result, or else has the driver perform it. */
  async #match(operation: Operation): Promise<OperationResult> {
    const { type, id } = operation
    const entry = this.#take(operation) ?? (this.#replay.isOver ? this.#skipReplacement(operation) : undefined)
    if (this.#isHalted) return await never()
    if (entry !== undefined) return entry
    if (this.#replay.isOver) return await this.#perform(operation, this.nurseries)
    const added = this.#replay.added(type, id)
    if (added !== undefined) return added
    if (operation.type === 'start' && this.#replay.isReopened(operation.nursery))
      return await this.#perform({ ...operation, isRetried: true }, this.#replay.openNurseries)
    return await this.replayMismatch(this.#replay.describeMismatch(type, id))
  }

  /**
   * Gives an added operation its declared value if it may repeat a removed operation. If the removed operation has begun but
   * not finished, the run becomes stuck, and an operator decides.
   */
  #skipReplacement({ type, id }: Operation): OperationResult | undefined {
    const replaced = this.#replay.replacements?.find({ type, id })
    const added = replaced && this.#replay.added(type, id)
    if (replaced === undefined || added === undefined || this.#isHalted) return undefined
    if (replaced.isFinished) this.#effects.warn(`uses a declared value, because it has finished ${replaced.advice}`)
    else void this.replayMismatch(`it may have begun ${replaced.advice}. If not, use 'greenroom runs retry'`)
    return added
  }

  #recordAnswered(step: GroupStep): void {
    const { operation, result } = step
    if (isObject(result!.error)) this.#failedSteps.set(result!.error, step)
    this.#effects.observer?.recordAnswered(operation, result!)
  }

  #answer(operation: Operation, result: OperationResult): OperationResult {
    this.#watch.recordAnswer()
    this.#effects.observer?.recordAnswered(operation, result)
    return result
  }

  #take(operation: Operation): OperationEntry | undefined {
    const { type, id } = operation
    this.#effects.observer?.recordAsked(operation)
    const entry = this.#replay.take(id)
    if (entry === undefined) return undefined
    if (entry.type !== type)
      void this.replayMismatch(
        `the code makes a ${type} of '${id}', which was a ${entry.type} in this run: give it another name`,
      )
    // The values of `flow.show` up to this stored operation are committed already, and the row may have a newer value.
    if (this.#hasShown) this.#effects.show(undefined)
    return entry
  }

  #markPassed({ id, at = 0, ms = 0 }: OperationResult): void {
    if (id !== undefined) this.#replay.replacements?.markPassed(id)
    if (id !== undefined) this.#passForRetries(id)
    this.time = Math.max(this.time, at + ms)
  }

  #passForRetries(id: string): void {
    this.#replay.retries.markPassed(id)
    this.time = Math.max(this.time, this.#replay.retries.time)
  }
}

function describe(id: string, site: Error | undefined): string {
  return `'${nameOf(id)}'${showCallSite(site)}`
}
