import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { isCancellationError, noteInterrupted } from '../../node/scopes/cancellation-errors.ts'
import { now } from '../../node/scopes/clock.ts'
import { onAbort } from '../../node/scopes/on-abort.ts'
import { Cancelled, DeadlineExceeded } from '../../node/errors/errors.ts'
import { isBuiltin } from '../functions/define-builtin.ts'
import { HoldableTimer } from '../../node/scopes/holds.ts'
import type { MetaEntries } from '../wire/call-meta.ts'

/** Limits that apply to a call in addition to its scope. */
export interface CallLimits {
  readonly signals: readonly AbortSignal[]
  /** Milliseconds. */
  readonly timeoutMs?: number | undefined
  /** Milliseconds that a cancel waits for the function's clean-up. */
  readonly graceMs?: number | undefined
}

/**
 * The scope of a multi-step call, such as a stream or a retry. The caller's scope, the portal, the signal or the
 * timeout can cancel it. The requests that are made in it are its parts, so no nursery lists them.
 */
export class CallScope extends CancelScope {
  /** The scope in which the call was made. */
  readonly opener: CancelScope
  /** Whether it calls one of the user's functions, whose slow or failed clean-up is reported. */
  isUsers = false
  /** The key of the entity that is called, for trees. */
  key: string | undefined
  /** Sent with the requests that are made in this very scope. */
  meta: MetaEntries | undefined
  readonly #unlink: (() => void)[]
  #translated: { reason: Cancelled; error: unknown } | undefined

  readonly #doing: string

  /** @param doing describes the call in error messages */
  constructor(parent: CancelScope, portal: CancelScope, { signals, timeoutMs, graceMs }: CallLimits, doing: string) {
    super(parent)
    this.opener = parent
    this.work = undefined
    if (graceMs !== undefined) this.ackMs = graceMs
    this.#doing = doing
    this.#unlink = [portal.onCancel((reason) => this.cancel(reason))]
    if (signals.length > 0) this.#unlink.push(onAbort(signals, (reason) => this.#end('its signal was aborted', reason)))
    if (timeoutMs !== undefined) this.#armTimeout(timeoutMs)
  }

  /** The deadline of its `timeoutMs`, and of the calls that it is a part of. */
  get timeoutAt(): number {
    return Math.min(this.ownDeadline, this.opener instanceof CallScope ? this.opener.timeoutAt : Infinity)
  }

  override close(): void {
    for (const unlink of this.#unlink.splice(0)) unlink()
    super.close()
  }

  /** Awaits `work`. A cancel caused by the signal or timeout becomes the signal's reason or DeadlineExceeded. */
  async translate<T>(work: Promise<T>, last = true): Promise<T> {
    try {
      return await work
    } catch (error) {
      this.close()
      throw this.explain(error)
    } finally {
      if (last) this.close()
    }
  }

  explain(error: unknown): unknown {
    if (this.#translated !== undefined && isCancellationError(error, this.#translated.reason))
      return this.#translated.error
    noteInterrupted(error, this.#doing)
    return error
  }

  #armTimeout(timeoutMs: number): void {
    this.deadline = now() + timeoutMs
    const late = (): void => this.#end(`its ${timeoutMs} ms were over`, new DeadlineExceeded(timeoutMs, this.#doing))
    const timer = new HoldableTimer(this, timeoutMs, late)
    this.#unlink.push(() => timer.stop())
  }

  #end(why: string, error: unknown): void {
    // The first limit to end the call decides its error.
    if (this.cancelled) return
    const reason = new Cancelled('the caller', why)
    this.#translated = { reason, error }
    this.cancel(reason)
  }
}

/** Whether a call of this function in this scope is the user's own. The requests of a watch, for example, are not. */
export function isUsersCall(functionId: string, scope: CancelScope): boolean {
  return scope instanceof CallScope ? scope.isUsers : !isBuiltin(functionId)
}

/** The key of the entity for which a request is made in this scope, if any. */
export function calledKey(scope: CancelScope | undefined): string | undefined {
  const calls = scope?.lineage().filter((one) => one instanceof CallScope)
  return calls?.find(({ key }) => key !== undefined)?.key
}
