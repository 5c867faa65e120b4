// One attempt of a timer or send: all its states, and all transitions between them.
//
//   unread ──read──▶ ready ──claim──▶ claimed ──run──▶ running ──▶ committing ──finish──▶ committed
//
//   from                    to        when
//   unread, ready           gone      the read or the claim finds that the timer has changed
//   unread, ready           unable    the key's row needs a migration that this replica lacks
//   unread, ready           refused   the store fails before the function runs
//   ready                   failed    the key has no row, and its initial state cannot be made
//   ready                   replaced  it has used up its attempts, and now has the function `otherwise`
//   unread, ready, claimed  skipped   the turn is over before the function has begun
//   running                 failed    it times out, or the actor stops
//   committing              failed    the function has thrown, or the store cannot take its changes
//   committing              refused   the row has changed elsewhere, or the store is down
//
// timer-turns.ts takes these steps while it holds the key. attempt-recorder.ts then acts on the ending.
import { describeError } from '../../node/errors/errors.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { CallScope } from '../../rpc/caller/call-scope.ts'
import { IDEMPOTENT_MS, type Refusal } from '../entity/protocol.ts'
import { type Activation, storeRefusal } from '../replica/batches.ts'
import type { Call } from '../replica/call.ts'
import type { Calls, Outcome } from '../replica/calls.ts'
import type { RetryLog } from '../replica/retry-log.ts'
import { fromBytes, pack, toBytes } from '../store/format.ts'
import type { StoredTimer, TimerEntry } from '../store/store.ts'
import { isUnchanged, withClaim } from '../store/timer-status.ts'
import { type Failure, failuresOf, thrownFailure } from './retries.ts'
import type { Swaps } from './swaps.ts'
import { argumentsOf, kindOf, retryOf, type Work } from './work.ts'

/** `claim` is the timer with this replica's claim. `body` is the packed function name and arguments. */
type State =
  | { readonly type: 'unread' }
  | { readonly type: 'ready'; readonly body: string }
  | { readonly type: 'claimed'; readonly claim: TimerEntry; readonly body: string }
  | { readonly type: 'running'; readonly claim: TimerEntry }
  | { readonly type: 'committing'; readonly claim: TimerEntry; readonly outcome: Outcome }
  | Ending

/** The final states. One with a `claim` may have left that in the store. */
export type Ending =
  | { readonly type: 'committed' }
  | { readonly type: 'gone' }
  | { readonly type: 'replaced'; readonly timer: StoredTimer }
  | { readonly type: 'unable'; readonly failure: Failure }
  | { readonly type: 'failed'; readonly failure: Failure; readonly claim?: TimerEntry }
  | { readonly type: 'refused'; readonly refusal: Refusal; readonly claim?: TimerEntry }
  | { readonly type: 'skipped'; readonly claim?: TimerEntry }

/** What the attempts of one replica share. */
export interface AttemptContext {
  readonly runtime: ActorRuntime
  readonly calls: Calls
  readonly swaps: Swaps
  readonly retryLog: RetryLog
  /** The time from which new receipts count. */
  readonly receiptTime: () => number
}

/** A step does nothing unless the attempt is in a state that the step leaves. So a batch can take each step together. */
export class Attempt {
  readonly work: Work
  readonly #context: AttemptContext
  #state: State

  constructor(context: AttemptContext, work: Work) {
    this.work = work
    this.#context = context
    this.#state = work.body === undefined ? { type: 'unread' } : { type: 'ready', body: work.body }
  }

  get state(): State['type'] {
    return this.#state.type
  }

  /** Takes the timer as it was just read from the store. */
  read(stored: StoredTimer | undefined): void {
    if (!this.#isUnclaimed()) return
    const isCurrent = isUnchanged(this.work.timer, stored)
    this.#state = isCurrent ? { type: 'ready', body: fromBytes(stored!.body) } : { type: 'gone' }
  }

  /** Ends an attempt whose key is not fit to run it. */
  abandon(ending: Extract<Ending, { type: 'unable' | 'refused' | 'failed' }>): void {
    if (this.#isUnclaimed()) this.#state = ending
  }

  /** Records the attempt before it runs, so that it counts even if it kills this process. */
  async claim(): Promise<void> {
    if (this.#state.type !== 'ready') return
    const { body } = this.#state
    const { work } = this
    const claim = this.#newClaim()
    const expectedBody = work.isUnverified === true ? toBytes(work.body!) : undefined
    try {
      const isClaimed = await this.#context.swaps.swap(work.timer, claim, expectedBody)
      this.#state = isClaimed ? { type: 'claimed', claim, body } : { type: 'gone' }
    } catch (error) {
      this.#context.retryLog.note('claiming a timer', error)
      this.#state = { type: 'refused', refusal: storeRefusal(error), claim }
    }
  }

  /** Runs the function, and queues its commit. */
  async run(activation: Activation): Promise<void> {
    if (this.#state.type !== 'claimed') return
    const { claim, body } = this.#state
    const { runtime, calls } = this.#context
    const limits = { signals: [], timeoutMs: retryOf(this.work).timeoutMs }
    const scope = new CallScope(runtime.scope, new CancelScope(), limits, 'running a timer or send')
    this.#state = { type: 'running', claim }
    try {
      const outcome = await calls.runFunction(activation, this.#callOf(claim, body), scope)
      this.#state = { type: 'committing', claim, outcome }
    } catch (error) {
      this.#state = { type: 'failed', failure: this.#explainStop(scope, error), claim }
    } finally {
      scope.close()
    }
  }

  /** Gives the timer another function. The row's new revision keeps an attempt that still runs elsewhere from committing. */
  async replaceFunction(activation: Activation, name: string): Promise<void> {
    if (this.#state.type !== 'ready') return
    const body = toBytes(pack([name, argumentsOf(this.#state.body)], 'args'))
    const timer = { ...this.work.timer, attempts: 0, body }
    const timers = [[timer.name, timer] as const]
    const changes = { ...activation.row!, clearsTimers: false, timers, sends: [], fired: this.work.timer }
    const refusal = await this.#context.calls.commits.add(activation, changes, [])
    this.#state = refusal === undefined ? { type: 'replaced', timer } : { type: 'refused', refusal }
  }

  /** Waits for the commit, if there is one. Call it after the turn, so that the key is free meanwhile. */
  async finish(): Promise<Ending> {
    const ending = await endingOf(this.#state)
    this.#state = ending
    return ending
  }

  #isUnclaimed(): boolean {
    return this.#state.type === 'unread' || this.#state.type === 'ready'
  }

  #newClaim(): TimerEntry {
    const { self, discovery } = this.#context.runtime
    const { timer } = this.work
    const inc = discovery.state.registry.get(self.id)?.inc ?? 0
    const until = Math.ceil(wallTime() + retryOf(this.work).timeoutMs)
    return withClaim({ ...timer, attempts: failuresOf(timer) }, { peerId: self.id, inc, until })
  }

  #callOf(timer: TimerEntry, body: string): Call {
    const { key, functionName: name } = this.work
    const { path, id: callId } = timer
    const lastRun = this.#context.receiptTime() + IDEMPOTENT_MS
    return { kind: kindOf(this.work), key, path, name, args: argumentsOf(body), callId, lastRun, chain: [], timer }
  }

  #explainStop(scope: CallScope, error: unknown): Failure {
    const { self, scope: actor } = this.#context.runtime
    if (!actor.cancelled) return { code: 'ERROR', text: describeError(scope.explain(error)) }
    return { code: 'INTERRUPTED', text: `${self.name} stopped during the attempt (${actor.reason!.why})` }
  }
}

async function endingOf(state: State): Promise<Ending> {
  switch (state.type) {
    case 'unread':
    case 'ready':
      return { type: 'skipped' }
    case 'claimed':
      return { type: 'skipped', claim: state.claim }
    case 'running':
      throw new Error('an attempt cannot finish while its function runs')
    case 'committing':
      return await endingOfCommit(state.outcome, state.claim)
    default:
      return state
  }
}

async function endingOfCommit({ reply, failure, settled, wasAsync }: Outcome, claim: TimerEntry): Promise<Ending> {
  const refusal = settled === undefined ? (reply as Refusal) : await settled
  // Only a stale row excuses an error. An async function began on a fresh one, and may have acted on the world.
  const isExcused = refusal?.code === 'STALE' && wasAsync !== true
  if (failure !== undefined && !isExcused) return { type: 'failed', failure: thrownFailure(failure.error), claim }
  if (refusal === undefined) return { type: 'committed' }
  // The function's own changes may be what the store cannot take.
  if (refusal.code === 'STORE_FAILED')
    return { type: 'failed', failure: { code: 'ERROR', text: refusal.message }, claim }
  return { type: 'refused', refusal, claim }
}
