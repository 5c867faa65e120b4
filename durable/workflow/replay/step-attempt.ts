// One attempt of a step.
import { hash } from 'node:crypto'
import { areaLog } from '../../../node/actor/log.ts'
import { Cancelled, describeCauses, describeError, InvalidArgument } from '../../../node/errors/errors.ts'
import { withoutHiddenValues } from '../../../node/errors/hidden-values.ts'
import { type Checked, readOptions, showGiven } from '../../../node/input/read-options.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { startRealTimer, startTimer, stopTimer } from '../../../node/scopes/clock.ts'
import { inContextCopy, type SavedContext } from '../../../node/scopes/saved-context.ts'
import { currentTracing } from '../../../node/scopes/tracing.ts'
import { CallScope } from '../../../rpc/caller/call-scope.ts'
import type { FlowStep, StepRetry } from '../../kind/flow-types.ts'
import { RETRY_TYPES } from '../../kind/option-types.ts'
import { OUTAGE_PAUSE_MS } from '../../kind/outages.ts'
import { IDEMPOTENT_MS } from '../../kind/protocol.ts'
import type { Heartbeat } from '../../routing/heartbeat.ts'
import { pathOf } from '../../store/format.ts'
import { retryDelayMs } from '../../timers/retry-delay.ts'
import { ABANDON_AT_STOP_MS } from '../../transaction/function-run.ts'
import { Invocation } from '../../transaction/invocation.ts'
import { placeOfError, showCallSite, showPlace } from '../format/call-site.ts'
import type { Emissions } from './emissions.ts'
import { describeRetryError } from '../format/for-users.ts'
import { encodeValue, type OperationEntry, shieldField } from '../format/journal.ts'
import type { StepOperation, StepResult } from '../format/operation-types.ts'
import { type GroupMark, type LongStep, type Outcome, type Run, waitsOf } from '../format/run.ts'
import { StepCalls } from './step-calls.ts'
import { StepOnce } from '../once/step-once.ts'
import { encodeOutcome } from '../format/step-result.ts'

/** The default `attempts` and `timeoutMs` of a step. @limit Option, with STEP_TIMEOUT_MS */
const STEP_ATTEMPTS = 3
const STEP_TIMEOUT_MS = 3_600_000
/** A step that ignores its timeout or a kill is abandoned after this long. After a cancel, its run waits for it. @limit Internal */
const ABANDON_STEP_MS = 5_000
const MAX_ERROR_LENGTH = 500
/** All steps share this error, because capturing a stack would be much of a step's cost. */
const STEP_ENDED = new Cancelled('its workflow', 'the step has ended')

/** The checked arguments of `flow.step`. */
export interface StepCode extends Checked<StepRetry> {
  readonly name: string
  readonly fn: (step: FlowStep) => unknown
  /** Where the code has called `flow.step`. */
  readonly site: Error | undefined
  /** The async context of the call, if it may differ from the context of the group's first step. */
  readonly context?: SavedContext | undefined
  /** The calling branch. Set only if the step's number depends on timing. */
  readonly branch?: string | undefined
  /** Whether the code has read the present value of `flow.now()`. */
  readonly hasReadTime?: () => boolean
  /** Gives the run up, and so aborts the attempt. It gets the rest of a sentence that begins with the run. */
  readonly refuse?: (text: string) => void
}

/** What an attempt needs of its driver. */
export interface StepContext {
  readonly workflow: string
  readonly key: string
  readonly run: Run
  readonly group: { readonly mark: GroupMark | undefined }
  /** Cancelled if the run cannot go on here. */
  readonly scope: CancelScope
  readonly now: () => number
  readonly emissions: Emissions
  readonly heartbeat: Heartbeat
}

/** @throws InvalidArgument */
export function readStep(name: string, fn: unknown, retry: unknown, site: Error | undefined): StepCode {
  if (typeof fn !== 'function')
    throw new InvalidArgument(`flow.step takes a name and a function, as in () => charge(cart), got ${showGiven(fn)}`)
  return {
    name,
    fn: fn as StepCode['fn'],
    site,
    ...(retry !== undefined && readOptions<StepRetry>('flow.step', retry!, RETRY_TYPES)),
  }
}

export class StepAttempt {
  readonly operation: StepOperation
  readonly calls: StepCalls
  /** How many polls of `Drivers` have found this attempt running. */
  polls = 0
  readonly #code: StepCode
  readonly #context: StepContext
  readonly #id: string
  readonly #number: number
  /** The step's earlier failures, and when its first attempt began. */
  readonly #failures: number
  readonly #since: number
  /** Cancelled by the step's timeout, or when the driver ends. A function that ignores this cancel is abandoned. */
  readonly #limit: CallScope
  /** The scope of the step's function. Each step has its own, so that equal entity calls in two steps do not share a receipt. */
  readonly #invocation: Invocation
  #cancel: Cancelled | undefined
  #isAborted = false
  #emitted = 0
  #once: StepOnce | undefined

  constructor(operation: StepOperation, code: StepCode, context: StepContext) {
    const { run, scope, workflow, key, now, heartbeat } = context
    const wait = waitsOf(run).find(({ id }) => id === operation.id)
    this.operation = operation
    this.#code = code
    this.#context = context
    this.#id = idempotencyKey(run.id, operation.keyId)
    this.#number = (wait?.failed?.attempt ?? 0) + run.crashes + run.stops + 1
    this.#failures = wait?.failed?.count ?? 0
    this.#since = wait?.since ?? now()
    const limits = { signals: [], timeoutMs: code.timeoutMs ?? STEP_TIMEOUT_MS }
    this.#limit = new CallScope(scope, new CancelScope(), limits, `running the step '${code.name}'`)
    this.calls = new StepCalls(
      [workflow, key, run.id, this.#id],
      heartbeat,
      (text) => this.#warn(text),
      code.hasReadTime,
    )
    // A step locks no key, so it gets a path that no call can name.
    const path = `${workflow}/\x01step`
    const call = { path, name: code.name, callId: this.#id, rerunsUntil: now() + IDEMPOTENT_MS, chain: [] }
    this.#invocation = new Invocation(
      this.#limit,
      { ...call, step: this.calls, isGuarded: run.isStrict === true },
      undefined,
    )
    this.#invocation.onChangedCall = (text) => {
      this.#isAborted = true
      code.refuse?.(`has a step '${code.name}'${showCallSite(code.site)} that ${text}`)
    }
  }

  get summary(): LongStep {
    return { id: this.operation.id, since: this.#since, attempt: this.#number }
  }

  /** Passes on the cancel of the run or a nursery. */
  cancel(reason: Cancelled): void {
    this.#cancel ??= reason
    this.#invocation.cancel(reason)
  }

  /** Ends the attempt without counting a failure, because the run cannot go on. */
  abort(): void {
    this.#isAborted = true
    this.#limit.cancel('its run cannot go on')
  }

  /** Returns undefined if the attempt was aborted or the driver has ended, unless the step has succeeded all the same. */
  async run(): Promise<StepResult | undefined> {
    const { workflow, run, scope } = this.#context
    const attributes = { 'greenroom.workflow': workflow, 'greenroom.run.id': run.id, 'greenroom.attempt': this.#number }
    const span = currentTracing()?.start(`step ${this.#code.name}`, {
      kind: 'internal',
      attributes,
      from: run.trace ?? null,
    })
    const outcome = await (span === undefined ? this.#call() : span.run(() => this.#call()))
    if ('value' in outcome) span?.end('succeeded')
    else span?.end(this.#cancel === undefined && !scope.cancelled ? 'failed' : 'cancelled', outcome.error)
    if ('value' in outcome) return this.#end(outcome)
    if (scope.cancelled || this.#isAborted) return undefined
    // Libraries report an abort with errors of their own.
    if (this.#cancel !== undefined) return this.#end({ error: this.#cancel })
    const isOutage = await this.calls.isCausedByOutage(outcome.error)
    return isOutage ? this.#retry(outcome.error, this.#failures, OUTAGE_PAUSE_MS) : this.#afterFailure(outcome.error)
  }

  async #call(): Promise<Outcome> {
    const invocation = this.#invocation
    const abandoned = Promise.withResolvers<never>()
    let timer: ReturnType<typeof startTimer> | undefined
    this.#limit.onCancel((reason) => {
      timer = this.#abandonLater(() => abandoned.reject(reason))
    })
    try {
      const { fn } = this.#code
      // A lazy thenable, such as a query, then begins in the step's scope too.
      const returned = inContextCopy(() => invocation.run(() => Promise.resolve(fn(this.#step()))))
      const value = await Promise.race([returned, abandoned.promise])
      if (this.#once !== undefined) await this.#once.checkUse()
      return { value }
    } catch (error) {
      if (!invocation.cancelled) invocation.raiseRefusal()
      return { error: this.#limit.explain(error) }
    } finally {
      stopTimer(timer)
      invocation.hasEnded = true
      if (this.#emitted > 0) this.#context.emissions.endAttempt()
      // Nothing that the step has left running outlives it.
      invocation.cancel(STEP_ENDED)
      invocation.close()
      this.#limit.close()
    }
  }

  #abandonLater(abandon: () => void): ReturnType<typeof startTimer> {
    // An aborted step may be waiting for an operation, which never settles.
    if (this.#isAborted) return startRealTimer(ABANDON_AT_STOP_MS, abandon)
    return startTimer(this.#invocation.top.cancelled ? ABANDON_AT_STOP_MS : ABANDON_STEP_MS, () => {
      this.#warn('has ignored its cancel, and may still be running: pass currentSignal() to what it waits for')
      abandon()
    })
  }

  #step(): FlowStep {
    const [id, attempt, invocation] = [this.#id, this.#number, this.#invocation]
    const emit = (value: unknown): void => {
      // A late callback of an abandoned attempt must neither mix with the next attempt, nor end the process.
      if (!invocation.hasEnded)
        this.#context.emissions.add({ step: this.#code.name, id, attempt, index: this.#emitted++, value })
    }
    return { id, attempt, emit, once: (transaction, fn) => this.#callOnce(transaction, fn) as never }
  }

  #callOnce(transaction: unknown, fn: () => unknown): Promise<unknown> {
    const { workflow, key, run } = this.#context
    const attempt = { name: this.#code.name, id: this.#id, path: pathOf(workflow, key), run, scope: this.#invocation }
    this.#once ??= new StepOnce(attempt, this.calls.records)
    return this.#once.call(transaction, fn)
  }

  #afterFailure(error: unknown): StepResult {
    const count = this.#failures + 1
    const delayMs = count < (this.#code.attempts ?? STEP_ATTEMPTS) && this.#delayAfter(error, count)
    return delayMs === false ? this.#end({ error }) : this.#retry(error, count, delayMs)
  }

  /** @param count the failures that count against `attempts` */
  #retry(error: unknown, count: number, delayMs: number): StepResult {
    const event = count === this.#failures ? 'has met an outage of the store' : `has failed in attempt ${this.#number}`
    const text = withoutHiddenValues(describeError(error) + describeCauses(error))
      .slice(0, MAX_ERROR_LENGTH)
      .toWellFormed()
    const place = this.#placeOf(error)
    this.#warn(`${event}, and is tried again in ${delayMs} ms: ${text}${showPlace(place)}`)
    const failed = {
      count,
      attempt: this.#number,
      error: text,
      place,
      hasSentTime: this.#hasSentTime(),
      ...describeRetryError(this.#context.workflow, error),
    }
    return { failed, since: this.#since, delayMs, ...this.#groupField() }
  }

  #hasSentTime(): boolean {
    const earlier = waitsOf(this.#context.run).find(({ id }) => id === this.operation.id)
    return this.calls.hasSentTime || earlier?.failed?.hasSentTime === true
  }

  #delayAfter(error: unknown, failures: number): number | false {
    return retryDelayMs(this.#code.delayMs, error, failures, (fault) =>
      this.#warn(`gets the default delay, because its delayMs ${fault}`),
    )
  }

  #end(outcome: Outcome): StepResult {
    const hasFailed = 'error' in outcome
    const entry: OperationEntry = {
      type: 'step',
      id: this.operation.id,
      ...this.#groupField(),
      ...shieldField(this.operation.scopes),
      ...(this.#code.branch !== undefined && { branch: this.#code.branch }),
      at: this.#since,
      ms: this.#context.now() - this.#since,
      ...(this.#number > 1 && { attempt: this.#number }),
      ...(hasFailed && { place: this.#placeOf(outcome.error), hasSentTime: this.#hasSentTime() }),
    }
    const what = `the ${hasFailed ? 'error' : 'result'} of the step '${this.#code.name}'`
    try {
      return {
        entry: encodeOutcome(outcome, (stored) => encodeValue({ ...entry, ...stored }, what, 'flatten')),
        hasFailed,
      }
    } catch (error) {
      // Another attempt would repeat the step's effects, and end the same way.
      return this.#end({ error })
    }
  }

  /** The user's line in an error's stack, or else the line of `flow.step`. Errors from sockets or timers have no user's line. */
  #placeOf(error: unknown): string | undefined {
    return placeOfError(error) ?? placeOfError(this.#code.site)
  }

  #groupField(): Pick<OperationEntry, 'group'> | undefined {
    const group = this.#context.group.mark
    return group && { group }
  }

  #warn(text: string): void {
    const { workflow, key, scope } = this.#context
    scope.run(() =>
      areaLog('store').warn(`the step '${this.#code.name}' of ${workflow} ${JSON.stringify(key)} ${text}`),
    )
  }
}

/** Returns a step's `id`. It must fit into a header, a file's name and the `id` of a call, whatever the step is called. */
function idempotencyKey(runId: string, operationId: string): string {
  if (/^[\w-]{1,32}#\d+$/.test(operationId)) return `${runId}-${operationId.replace('#', '-')}`
  return `${runId}_${hash('sha256', operationId, 'base64url').slice(0, 22)}`
}
