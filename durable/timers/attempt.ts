// One attempt of a timer or send: all its states, and all transitions between them.
//
//   unread ──read──▶ ready ──claim──▶ claimed ──run──▶ running ──▶ committing ──finish──▶ committed
//
//   from                    to         when
//   ready                   running    it needs no claim
//   unread, ready           gone       the read or the claim finds that the timer has changed
//   unread, ready           unable     the key's row needs a migration that this replica lacks
//   unread, ready, claimed  refused    the store fails, or the key is in use elsewhere, before the function runs
//   ready                   failed     the key has no row and its initial state cannot be made, or a migration throws
//   ready                   replaced   it has used up its attempts, and now has the function `otherwise`
//   unread, ready, claimed  skipped    the turn is over, or the claim is too old to trust, before the function has begun
//   running                 failed     it times out, its timer or row has changed elsewhere, or the actor crashes
//   running                 stopped    the actor stops as planned
//   committing              failed     the function has thrown, or the store refuses the changes of an attempt with a hold
//   committing              discarded  the store is down, or refuses the changes of an attempt without a hold
//   committing              refused    the same for an attempt without a claim, which has had no effect
//
// A claim is stored in the timer, and names the replica that runs it. A hold is stored in the key's row, and makes other
// replicas wait with that key.
//
// timer-turns.ts takes these steps while it has the key's lock. attempt-recorder.ts then acts on the result.
import { areaLog } from '../../node/actor/log.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { isCrash } from '../../nursery/runtime/crash.ts'
import { CallScope } from '../../rpc/caller/call-scope.ts'
import type { Kind } from '../kind/kind.ts'
import { IDEMPOTENT_MS, type Refusal } from '../kind/protocol.ts'
import type { Heartbeat } from '../routing/heartbeat.ts'
import { ownReplicaId } from '../routing/replica-id.ts'
import { fromBytes, toBytes } from '../store/format.ts'
import type { RetryLog } from '../store/retry-log.ts'
import type { StoreClock } from '../store/store-clock.ts'
import type { StoredTimer, TimerEntry } from '../store/store.ts'
import { packCall, unpackCall } from '../store/stored-call.ts'
import { sourceOf } from '../store/timer-names.ts'
import { readTimer, withStatus } from '../store/timer-status.ts'
import { isUnchanged } from '../store/timer-swap.ts'
import { type Activation, storeRefusal } from '../transaction/batches.ts'
import type { Call } from '../transaction/call.ts'
import type { Calls, Outcome } from '../transaction/calls.ts'
import {
  CHANGED_ELSEWHERE,
  crashFailure,
  type Failure,
  failuresOf,
  storeFailure,
  thrownFailure,
  timeoutFailure,
} from './retries.ts'
import type { Swaps } from './swaps.ts'
import { kindOf, needsClaim, retryOf, type Work } from './work.ts'

/** For each kind, the migrations and functions that have been warned of. */
const warned = new WeakMap<Kind, Set<string>>()

/** `claim` is the timer with this replica's claim, if it needs one. `body` is the packed call. `sentAt` is by `performance.now()`. */
type State =
  | { readonly type: 'unread' }
  | { readonly type: 'ready'; readonly body: string }
  | { readonly type: 'claimed'; readonly claim: TimerEntry; readonly body: string; readonly sentAt: number }
  | { readonly type: 'running'; readonly claim: TimerEntry; readonly scope: CancelScope }
  | { readonly type: 'committing'; readonly claim: TimerEntry; readonly outcome: Outcome; readonly hasHold: boolean }
  | AttemptResult

/** The final states. If a state has a `claim`, the claim may still be in the store. */
export type AttemptResult =
  | { readonly type: 'committed' }
  | { readonly type: 'gone' }
  | { readonly type: 'replaced'; readonly timer: StoredTimer }
  | { readonly type: 'unable'; readonly failure: Failure }
  | { readonly type: 'failed'; readonly failure: Failure; readonly claim?: TimerEntry }
  | { readonly type: 'refused'; readonly refusal: Refusal; readonly claim?: TimerEntry }
  | { readonly type: 'discarded'; readonly refusal: Refusal; readonly claim: TimerEntry }
  | { readonly type: 'stopped'; readonly claim: TimerEntry }
  | { readonly type: 'skipped'; readonly claim?: TimerEntry }

/** What the attempts of one replica share. */
export interface AttemptContext {
  readonly runtime: ActorRuntime
  readonly calls: Calls
  readonly swaps: Swaps
  readonly retryLog: RetryLog
  readonly clock: StoreClock
  readonly heartbeat: Heartbeat
  /** The time from which new receipts count. */
  readonly receiptTime: () => number
}

/** Each method is a transition, and does nothing in any other state than its own. So a batch can call it on all attempts. */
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

  /** Ends an attempt before its function runs, because the key's row cannot be used. */
  abandon(result: Extract<AttemptResult, { type: 'unable' | 'refused' | 'failed' }>): void {
    if (this.#isUnclaimed()) this.#state = result
    else if (this.#state.type === 'claimed' && result.type !== 'unable')
      this.#state = { ...result, claim: this.#state.claim }
  }

  /** Records the attempt before it runs, so that it counts even if it kills this process. */
  async claim(): Promise<void> {
    if (this.#state.type !== 'ready') return
    const { body } = this.#state
    const { work } = this
    const claim = this.#newClaim()
    const expectedBody = work.isUnverified === true ? toBytes(work.body!) : undefined
    try {
      await this.#context.heartbeat.ensure()
      const sentAt = performance.now()
      const isClaimed = await this.#context.swaps.swap(work.timer, claim, expectedBody)
      this.#state = isClaimed ? { type: 'claimed', claim, body, sentAt } : { type: 'gone' }
    } catch (error) {
      this.#context.retryLog.report('claiming a timer', error)
      this.#state = { type: 'refused', refusal: storeRefusal(error), claim }
    }
  }

  /** Runs the function, and queues its commit. @param hasHold whether the store says that this turn holds the key */
  async run(activation: Activation, hasHold: boolean): Promise<void> {
    if (this.#state.type !== 'claimed') return
    const { claim, body, sentAt } = this.#state
    // Another replica may have taken the timer over while the store's answer was on its way.
    if (this.#context.heartbeat.covers(sentAt)) await this.#runFunction(activation, claim, body, hasHold)
  }

  /** Like {@link run}, for a timer that needs no claim. */
  async runUnclaimed(activation: Activation): Promise<void> {
    if (this.#state.type === 'ready') await this.#runFunction(activation, this.work.timer, this.#state.body, false)
  }

  async #runFunction(activation: Activation, claim: TimerEntry, body: string, hasHold: boolean): Promise<void> {
    const { runtime, calls } = this.#context
    const limits = { signals: [], timeoutMs: retryOf(this.work).timeoutMs }
    const scope = new CallScope(runtime.scope, new CancelScope(), limits, 'running a timer or send')
    this.#state = { type: 'running', claim, scope }
    try {
      const outcome = await calls.runFunction(activation, this.#callOf(claim, body), scope)
      this.#state = { type: 'committing', claim, outcome, hasHold }
    } catch (error) {
      if (this.#state.type === 'running') this.#state = this.#resultOfError(scope, error, claim)
    } finally {
      scope.close()
    }
  }

  /** Cancels a function that can no longer commit. */
  cancel(): void {
    if (this.#state.type !== 'running') return
    const { claim, scope } = this.#state
    this.#state = { type: 'failed', failure: CHANGED_ELSEWHERE, claim }
    scope.cancel('its work was dropped, or its entity was changed elsewhere')
  }

  /** Gives the timer another function. The row's new revision keeps an attempt that still runs elsewhere from committing. */
  async replaceFunction(activation: Activation, name: string): Promise<void> {
    if (this.#state.type !== 'ready') return
    const { work } = this
    let body: string
    try {
      const args = currentArguments(work, this.#state.body)
      body = packCall({ name, args, version: kindOf(work).migrations.length })
    } catch (error) {
      return this.abandon({ type: 'failed', failure: thrownFailure(error) })
    }
    const status = { type: 'due', at: work.timer.due, lastError: readTimer(work.timer).lastError } as const
    const timer = withStatus({ ...work.timer, attempts: 0, body: toBytes(body) }, status)
    const timers = [[timer.name, timer] as const]
    const { calls } = this.#context
    const changes = { ...calls.rewrite(kindOf(work), activation.path, activation.row!), timers, fired: work.timer }
    const refusal = await calls.commits.add(activation, changes, [])
    this.#state = refusal === undefined ? { type: 'replaced', timer } : { type: 'refused', refusal }
  }

  /** Waits for the commit, if there is one. Call it after the turn, so that the key is free meanwhile. */
  async finish(): Promise<AttemptResult> {
    const result = await resultOf(this.#state, this.work)
    this.#state = result
    return result
  }

  #isUnclaimed(): boolean {
    return this.#state.type === 'unread' || this.#state.type === 'ready'
  }

  #newClaim(): TimerEntry {
    const { runtime, clock } = this.#context
    const { timer } = this.work
    const claim = { ...ownReplicaId(runtime), until: Math.ceil(clock.now() + retryOf(this.work).timeoutMs) }
    const { lastError } = readTimer(timer)
    return withStatus({ ...timer, attempts: failuresOf(timer) }, { type: 'running', at: timer.due, lastError, claim })
  }

  #callOf(timer: TimerEntry, body: string): Call {
    const { key, functionName: name } = this.work
    const { path, id: callId } = timer
    const rerunsUntil = this.#context.receiptTime() + IDEMPOTENT_MS
    const args = currentArguments(this.work, body)
    return { kind: kindOf(this.work), key, path, name, args, callId, rerunsUntil, chain: [], timer, isGuarded: true }
  }

  #resultOfError(scope: CallScope, error: unknown, claim: TimerEntry): AttemptResult {
    const { self, scope: actor } = this.#context.runtime
    // A migration of the arguments has thrown.
    if (!scope.cancelled) return { type: 'failed', failure: thrownFailure(error), claim }
    if (actor.reason === undefined) return { type: 'failed', failure: timeoutFailure(scope.explain(error)), claim }
    if (!isCrash(actor.reason)) return { type: 'stopped', claim }
    return { type: 'failed', failure: crashFailure(self.name, actor.reason), claim }
  }
}

async function resultOf(state: State, work: Work): Promise<AttemptResult> {
  switch (state.type) {
    case 'unread':
    case 'ready':
      return { type: 'skipped' }
    case 'claimed':
      return { type: 'skipped', claim: state.claim }
    case 'running':
      throw new Error('an attempt cannot finish while its function runs')
    case 'committing':
      return await resultOfCommit(state, work)
    default:
      return state
  }
}

async function resultOfCommit(
  { outcome, claim, hasHold }: Extract<State, { type: 'committing' }>,
  work: Work,
): Promise<AttemptResult> {
  const { reply, failure, settled, wasAsync } = outcome
  const refusal = settled === undefined ? (reply as Refusal) : await settled
  if (refusal?.code === 'CHANGED_CALL')
    return { type: 'failed', failure: { code: refusal.code, text: `it ${refusal.message}` }, claim }
  if (refusal !== undefined && refusal.code !== 'STORE_FAILED' && !needsClaim(work)) return { type: 'refused', refusal }
  // A send without a hold may have begun on an outdated row, which also excuses its error.
  if (refusal?.code === 'STALE' && !hasHold && wasAsync !== true) return { type: 'discarded', refusal, claim }
  if (failure !== undefined) return { type: 'failed', failure: thrownFailure(failure.error), claim }
  if (refusal === undefined) return { type: 'committed' }
  if (refusal.code === 'STALE') return { type: 'failed', failure: CHANGED_ELSEWHERE, claim }
  // The function's own changes may be what the store cannot take.
  if (refusal.code === 'STORE_FAILED') return { type: 'failed', failure: storeFailure(refusal), claim }
  return { type: 'discarded', refusal, claim }
}

/** The arguments of a timer or send in the version of this code. @throws what a migration throws, or InvalidArgument */
function currentArguments(work: Work, body: string): readonly unknown[] {
  const kind = kindOf(work)
  const stored = unpackCall(body)
  let { args } = stored
  // A schedule has no arguments in any version.
  if (sourceOf(work.timer).type === 'schedule') return args
  for (let index = stored.version; index < kind.migrations.length; index++)
    args = migrate(kind, index, stored.name, args)
  return args
}

function migrate(kind: Kind, index: number, name: string, args: readonly unknown[]): readonly unknown[] {
  const migration = kind.migrations[index]!.args.get(kind.functions.get(name))
  if (migration === undefined) {
    if (args.length > 0) warnOfUnmentioned(kind, index, name)
    return args
  }
  const migrated = migration(...args)
  if (Array.isArray(migrated)) return migrated
  throw new InvalidArgument(
    `migrations[${index}].args.${name} of '${kind.name}' must return the list of new arguments, got ${showGiven(migrated)}`,
  )
}

function warnOfUnmentioned(kind: Kind, index: number, name: string): void {
  const known = warned.getOrInsertComputed(kind, () => new Set())
  if (known.has(`${index} ${name}`)) return
  known.add(`${index} ${name}`)
  areaLog('store').warn(
    `${kind.name}#${name} gets arguments that may be older than migrations[${index}], which does not mention it: ` +
      `write that as { state, args: { ${name}: (...old) => newArguments } }, and return the old ones if they still fit`,
  )
}
