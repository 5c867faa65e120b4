import { inspect } from 'node:util'
import {
  ActorDied,
  Cancelled,
  DeadlineExceeded,
  describeError,
  GreenroomError,
  InvalidArgument,
  LimitExceeded,
  NotExposed,
  RemoteActorError,
} from '../../node/errors/errors.ts'
import { untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { now } from '../../node/scopes/clock.ts'
import { beginWait, endWait } from '../../node/scopes/waits.ts'
import type { Checked } from '../../node/input/read-options.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { CallScope } from '../../rpc/caller/call-scope.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { isNotGranted } from '../../rpc/access/decide.ts'
import { refusesFunction, wasRefused } from '../../rpc/caller/refusals.ts'
import { MAX_CALL_ATTEMPTS } from '../../rpc/caller/retry.ts'
import type { ServiceStats } from '../../telemetry/pattern-stats.ts'
import { choose, serving } from './balancer.ts'
import type { Member } from './member.ts'
import { MemberList } from './member-list.ts'
import { MEMBER_WAIT_MS, type ServiceOptions } from './service-options.ts'

/** Calls that wait for a replica of one group. @limit Services */
const MAX_SERVICE_QUEUE = 262_144
/** Milliseconds before a call tries again the members that have all refused it. */
const NEXT_ROUND_MS = 250

/** A call or stream that may have to wait for a member, or try several. */
export interface RoutedCall {
  readonly functionId: string
  readonly options: Checked<ServiceOptions>
  readonly scope: CallScope
  /** Makes the call, and settles when it has ended. */
  readonly attempt: (portal: Portal) => Promise<unknown>
  /** A stream's duration says nothing of a member's speed. */
  readonly isStream: boolean
  /** False with streaming arguments, which can be read only once. */
  readonly isRepeatable: boolean
  /** The members that have failed it, with their errors. */
  readonly failures: Map<Member, unknown>
  /** When the wait for a member ends. Set when it begins. */
  waitsUntil?: number
}

/** Sends one actor's calls to the members of one group, and learns from their outcomes. */
export class Router {
  readonly members: MemberList
  readonly close: () => void
  readonly #group: string
  #sending = 0
  #queued = 0
  #succeeded = 0
  #failed = 0
  #retried = 0

  constructor(runtime: ActorRuntime, group: string) {
    this.#group = group
    this.members = new MemberList(runtime, group)
    this.close = runtime.patterns.add(() => this.#figures())
  }

  get isIdle(): boolean {
    return this.#sending === 0 && this.#figures().running === 0
  }

  /** Chooses a member that can be called at once. Without one, use {@link send}. */
  chooseNow(functionId: string, { where, key }: ServiceOptions): Member | undefined {
    const member = choose(serving(this.members.select(where), functionId), key?.toString())
    return member?.isRegistered === true && !member.isDraining ? member : undefined
  }

  /** Follows a call to a member from {@link chooseNow}. `onError` must call {@link fail}. */
  follow(member: Member, outcome: Promise<unknown>, onError: (error: unknown) => unknown): Promise<unknown> {
    member.running += 1
    member.onResult ??= this.#succeed.bind(this, member)
    return member.time(outcome).then(member.onResult, onError)
  }

  /** Ends an attempt that has failed. */
  fail(member: Member, functionId: string, error: unknown): void {
    member.running -= 1
    if (refusesFunction(error)) member.refused(functionId)
    else this.#blame(member, error)
  }

  /** Counts a call's final error, and returns it. */
  count(error: unknown): unknown {
    if (!(error instanceof Cancelled)) this.#failed += 1
    return error
  }

  /** Tries members until one has taken the call. */
  async send(call: RoutedCall): Promise<unknown> {
    const { functionId, options, scope, failures } = call
    let lost: Error | undefined
    this.#sending += 1
    try {
      for (let runs = 1, isRetry = failures.size > 0; ; isRetry = true) {
        const member = await this.#reserve(call)
        if (isRetry) this.#retried += 1
        try {
          const outcome = call.attempt(member.portal)
          return this.#succeed(member, await (call.isStream ? outcome : member.time(outcome)))
        } catch (error) {
          this.fail(member, functionId, scope.explain(error))
          if (!call.isRepeatable) throw error
          failures.set(member, error)
          if (wasRefused(error)) continue
          if (options.retry === undefined || !isLoss(error, member) || runs === MAX_CALL_ATTEMPTS) throw error
          runs++
          lost = error
          // The time for which the call ran was no wait for a member.
          delete call.waitsUntil
        }
      }
    } catch (error) {
      this.count(scope.explain(error))
      // NO_MEMBER or a refusal would say that the call has not run.
      throw lost === undefined || !(wasRefused(error) || isNoMember(error)) ? error : lost
    } finally {
      this.#sending -= 1
    }
  }

  /** Returns a registered member with the call counted in its load, so that a burst spreads and a drain waits for it. */
  async #reserve(call: RoutedCall): Promise<Member> {
    const { functionId, options, scope, failures } = call
    for (;;) {
      if (scope.cancelled) await scope.checkpoint()
      const untried = this.members.select(options.where).filter((member) => !failures.has(member))
      const member = choose(serving(untried, functionId), options.key?.toString())
      if (member === undefined) {
        await this.#waitForMember(call)
        continue
      }
      member.running += 1
      if (!member.isRegistered) await this.#register(member, call)
      const isPassed = !call.isRepeatable && untried.length > 1 && (await this.#turnsOutToLack(member, call))
      if (member.isRegistered && !member.isDraining && !isPassed) return member
      member.running -= 1
      if (member.isDraining) this.members.changed()
    }
  }

  async #register(member: Member, { scope, failures }: RoutedCall): Promise<void> {
    try {
      await untilCancelled(scope, member.register())
      // It may only be busy, so it keeps its keys.
      if (!member.isRegistered) member.avoid(false)
    } catch (error) {
      if (scope.cancelled) return this.#blame(member, scope.explain(error))
      member.avoid(true)
      failures.set(member, error)
    }
  }

  async #turnsOutToLack(member: Member, { functionId, scope, failures }: RoutedCall): Promise<boolean> {
    if (!member.isRegistered || member.lacks(functionId)) return false
    try {
      await scope.run(async () => await member.check(functionId))
      return member.lacks(functionId)
    } catch (error) {
      // The call itself reports any other error, such as a cancel.
      if (!(error instanceof ActorDied)) return false
      this.#blame(member, error)
      failures.set(member, error)
      return true
    }
  }

  async #waitForMember(call: RoutedCall): Promise<void> {
    const { options, scope, failures } = call
    const errors = [...failures.values()]
    if (errors.length > 0 && errors.every(isLastingRefusal)) throw errors.at(-1)
    const { waitMs = MEMBER_WAIT_MS } = options
    call.waitsUntil ??= now() + waitMs
    const leftMs = call.waitsUntil - now()
    if (leftMs <= 0) throw this.#noMemberError(options, waitMs, errors.at(-1))
    if (this.#queued >= MAX_SERVICE_QUEUE)
      throw new LimitExceeded(
        'MAX_SERVICE_QUEUE',
        `${this.#queued} calls wait for a replica of '${this.#group}': start one, or await some calls first`,
      )
    const wait = beginWait(`waiting for a replica of '${this.#group}'`)
    this.#queued += 1
    try {
      await this.members.untilChanged(errors.length > 0 ? Math.min(leftMs, NEXT_ROUND_MS) : leftMs, scope)
      failures.clear()
    } finally {
      this.#queued -= 1
      endWait(wait)
    }
  }

  #succeed(member: Member, value: unknown): unknown {
    member.running -= 1
    member.succeeded()
    this.#succeeded += 1
    return value
  }

  #blame(member: Member, error: unknown): void {
    if (error instanceof ActorDied) {
      member.isRegistered = false
      member.avoid(true)
    } else if ((error instanceof RemoteActorError || error instanceof DeadlineExceeded) && member.failed()) {
      // Bad input fails everywhere. It must not move all load to a few members.
      const all = this.members.select()
      if (2 * (all.filter(({ isAvoided }) => isAvoided).length + 1) <= all.length) member.avoid(false)
    }
  }

  #noMemberError({ where }: ServiceOptions, waitMs: number, cause: unknown): GreenroomError {
    const group = `'${this.#group}'`
    const what = `no replica in the group ${group} took the call within ${waitMs} ms`
    if (cause !== undefined) return new GreenroomError('NO_MEMBER', `${what}: ${describeError(cause)}`, { cause })
    const count = this.members.select().length
    const why =
      count === 0
        ? `start an actor with groups: [${group}], or raise waitMs; if one was running, 'greenroom events' shows its end`
        : `it has ${count}, but none matches where: ${inspect(where, { breakLength: Infinity })}`
    return new GreenroomError('NO_MEMBER', `${what}: ${why}`)
  }

  #figures(): ServiceStats {
    const members = this.members.select()
    return {
      kind: 'service',
      name: this.#group,
      members: members.length,
      avoided: members.filter(({ isAvoided }) => isAvoided).length,
      running: this.members.known().reduce((sum, { running }) => sum + running, 0),
      queued: this.#queued,
      succeeded: this.#succeeded,
      failed: this.#failed,
      retried: this.#retried,
    }
  }
}

/** Whether the member died or was stopped during the call. */
function isLoss(error: unknown, { record }: Member): error is ActorDied | RemoteActorError {
  if (error instanceof ActorDied) return true
  return error instanceof RemoteActorError && error.cause instanceof Cancelled && error.origin.id === record.peerId
}

/** Whether the member would refuse the call again, because it does not serve the function. */
function isLastingRefusal(error: unknown): boolean {
  if (isNotGranted(error)) return true
  return (
    error instanceof RemoteActorError && (error.cause instanceof NotExposed || error.cause instanceof InvalidArgument)
  )
}

function isNoMember(error: unknown): boolean {
  return error instanceof GreenroomError && error.code === 'NO_MEMBER'
}
