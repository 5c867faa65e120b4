import { AsyncLocalStorage } from 'node:async_hooks'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { adviseDetach } from './advise-detach.ts'
import { CancelCallback, CancelListener } from './cancel-listener.ts'
import type { WorkList } from './open-work.ts'
import { SavedContext } from './saved-context.ts'
import { ScopeKey } from './scope-key.ts'
import { Cancelled } from '../errors/errors.ts'
import { tracing } from './tracing.ts'
import { afterHolds } from './holds.ts'
import { WeakLink } from './weak-link.ts'

const ambient = new AsyncLocalStorage<CancelScope | undefined>()
const checkpointCounts = new WeakMap<Cancelled, number>()
/** The reasons that have aborted a signal. No other cancel can have reached a library. */
export const signalledCancels: WeakSet<Cancelled> = new WeakSet()

/** Identifies an incoming call. */
export interface CallRef {
  /** The suffix of the caller's peer id, and the caller's number for the call. */
  readonly id: string
  readonly functionId: string
}

/**
 * A node in the tree of work that is cancelled together.
 *
 * Cancelling a scope cancels its descendants with the same reason *instance*. As in Trio, a scope recognises its own
 * cancellation by identity.
 *
 * A scope whose block has {@link end}ed without a cancel stands for its parent. Only its signal does not follow.
 */
export class CancelScope extends CancelListener {
  /** The open work of the nearest nursery, to which calls and streams that begin here belong. */
  work: WorkList | undefined
  #reason: Cancelled | undefined
  #own: Cancelled | undefined
  #controller: AbortController | undefined
  #deadline = Number.POSITIVE_INFINITY
  #ackMs: number | undefined
  #parent: CancelScope | undefined
  #beside: CancelScope | undefined
  /** The parent, once the block has ended. */
  #heir: CancelScope | undefined
  #hasEnded = false

  constructor(parent?: CancelScope) {
    super()
    this.#parent = parent
    this.work = parent?.work
    parent?.link(this)
  }

  /** Creates a scope that belongs to the same actor and call as `scope`, but is not cancelled with it. */
  static beside(scope: CancelScope): CancelScope {
    const own = new CancelScope()
    own.#beside = scope
    return own
  }

  /** The outermost ancestor, usually the actor's scope. */
  get top(): CancelScope {
    let top = this.#parent
    while (top !== undefined && top.#parent !== undefined) top = top.#parent
    return top ?? this
  }

  /** This scope and those that it {@link belongsTo}, innermost first. */
  lineage(): CancelScope[] {
    const scopes: CancelScope[] = [this]
    for (let above = this.#parent ?? this.#beside; above !== undefined; above = above.#parent ?? above.#beside)
      scopes.push(above)
    return scopes
  }

  /** Whether this scope descends from `other`, also through scopes made by {@link beside}. */
  belongsTo(other: CancelScope): boolean {
    let scope: CancelScope | undefined = this.#parent ?? this.#beside
    while (scope !== undefined && scope !== other) scope = scope.#parent ?? scope.#beside
    return scope !== undefined
  }

  /** The value that was set on this scope, or else on the nearest one that it {@link belongsTo}. */
  get<T>(key: ScopeKey<T>): T | undefined {
    const { values } = key
    if (values === undefined) return undefined
    let value = values.get(this)
    let above = this.#parent ?? this.#beside
    while (value === undefined && above !== undefined) {
      value = values.get(above)
      above = above.#parent ?? above.#beside
    }
    return value
  }

  /** Sets a value for this scope and all that belong to it. Work that outlives the scope's {@link end} may lose it. */
  set<T>(key: ScopeKey<T>, value: T): void {
    key.values ??= new WeakMap()
    key.values.set(this, value)
  }

  /** Whether this scope or one above it was cancelled. */
  get cancelled(): boolean {
    return this.reason !== undefined
  }

  /** The cancellation reason, if cancelled. */
  get reason(): Cancelled | undefined {
    return this.#reason ?? this.#heir?.reason
  }

  /** The reason, if this scope was cancelled directly and not through an ancestor. */
  get ownReason(): Cancelled | undefined {
    return this.#own
  }

  /** An `AbortSignal` view for `fetch`, timers and other libraries, made at first use. */
  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      this.#abortSignal()
    }
    return this.#controller.signal
  }

  /** The signal for work that begins now. After the end of a block, it is that of the enclosing one. */
  get signalForNewWork(): AbortSignal {
    this.#noteNewWork()
    return this.#isPassedOn ? this.#heir!.signalForNewWork : this.signal
  }

  /** Whether the block has ended, and has never been cancelled itself. */
  get #isPassedOn(): boolean {
    return this.#heir !== undefined && this.#own === undefined
  }

  /** Whether any code has asked for {@link signal}. */
  get hasSignal(): boolean {
    return this.#controller !== undefined
  }

  /** Whether anything waits for a cancel. */
  get hasListeners(): boolean {
    return this.inner.some((one) => !(one instanceof WeakLink) || (one.scope as CancelScope | undefined)?.hasListeners)
  }

  /** The nearest deadline of this scope and those above it, on the clock of its process, or `Infinity`. */
  get deadline(): number {
    let nearest = this.ownDeadline
    for (let above = this.#parent; above !== undefined; above = above.#parent)
      if (above.#deadline < nearest) nearest = Math.min(nearest, afterHolds(above, above.#deadline))
    return nearest
  }

  set deadline(at: number) {
    const isLater = at > this.#deadline
    this.#deadline = at
    if (isLater && this.isListenedTo) this.announceDeadline()
  }

  /** The deadline of this scope alone, or `Infinity`. */
  protected get ownDeadline(): number {
    return afterHolds(this, this.#deadline)
  }

  /**
   * Milliseconds that cancelled calls made in this scope or below wait for the remote task to end; `undefined` for the
   * calls' own bound.
   */
  get ackMs(): number | undefined {
    return this.#ackMs ?? this.#parent?.ackMs
  }

  set ackMs(ms: number) {
    this.#ackMs = ms
  }

  /** The nearest enclosing incoming call, if any. */
  get call(): CallRef | undefined {
    return (this.#parent ?? this.#beside)?.call
  }

  /** Cancels this scope and everything below it; later calls change nothing. */
  cancel(why: string | Cancelled = 'the scope was cancelled'): void {
    if (this.cancelled) return
    this.#own = typeof why === 'string' ? new Cancelled(ownerOf(this)?.name ?? 'this process', why) : why
    this.#markCancelled(this.#own)
    this.notifyAll(this.#own)
  }

  /** Adds a listener, or notifies it at once if already cancelled. */
  link(listener: CancelListener): void {
    if (this.#reason !== undefined) this.#noteNewWork()
    if (this.#reason !== undefined) this.inform(listener, this.#reason)
    else if (this.#heir === undefined) this.adopt(listener)
    else this.#heir.link(listener)
  }

  /** Calls back on cancellation, at once if already cancelled. Returns a function that unsubscribes. */
  onCancel(callback: (reason: Cancelled) => void): () => void {
    const listener = new CancelCallback(callback)
    this.link(listener)
    return () => listener.unlink()
  }

  /** @throws Cancelled when this scope is cancelled */
  throwIfCancelled(): void {
    const { reason } = this
    if (reason === undefined) return
    this.#noteNewWork()
    throw reason
  }

  /**
   * Like {@link throwIfCancelled}, but yields to the event loop before throwing, as Trio's checkpoints do. Otherwise a
   * loop that swallows cancellations would starve timers and signals.
   */
  async checkpoint(): Promise<void> {
    const { reason } = this
    if (reason === undefined) return
    checkpointCounts.set(reason, failedCheckpoints(reason) + 1)
    await this.finalCheckpoint()
  }

  /** The checkpoint at the end of an operation, which {@link failedCheckpoints} does not count. */
  async finalCheckpoint(): Promise<void> {
    const { reason } = this
    if (reason === undefined) return
    this.#noteNewWork()
    await nextTurn()
    throw reason
  }

  /** Runs a function with this scope as the ambient one of everything it starts. */
  run<T, Args extends unknown[]>(body: (...args: Args) => T, ...args: Args): T {
    return ambient.run(this, body, ...args)
  }

  /** Like {@link run}, but the program's own storages and the trace come from `context`, and not from the caller. */
  runIn<T>(context: SavedContext, body: () => T): T {
    return context.run(() => {
      // The context's copy is dropped afterwards, so `ambient.run` would restore the outer scope for nothing.
      ambient.enterWith(this)
      return body()
    })
  }

  /** Like {@link runIn}, with the context of the actor's start. Use it for work that is not the calling request's. */
  runInStartContext<T>(body: () => T): T {
    return this.runIn(startContextOf(this), body)
  }

  /** Detaches the scope from its parent and its listeners. Use {@link end} if the user's code has run in it. */
  close(): void {
    this.#hasEnded = true
    this.#deadline = Number.POSITIVE_INFINITY
    this.unlink()
    this.release()
  }

  /**
   * Ends a block. Its deadline is gone, and whatever it has left behind goes on under the nearest open block. A
   * cancelled scope stays cancelled, or the loser of a race would come back to life.
   */
  end(): void {
    this.#hasEnded = true
    this.unlink()
    this.deadline = Number.POSITIVE_INFINITY
    if (this.#reason !== undefined || this.#heir !== undefined) return
    let heir = this.#parent ?? this.#beside
    // A timer that sets itself again inside a block must not build an endless chain. Subclasses identify calls and users.
    while (heir?.constructor === CancelScope && heir.#reason === undefined && heir.#heir !== undefined)
      heir = heir.#heir
    if (heir === undefined) return this.release()
    this.#parent = heir
    this.#beside = undefined
    this.#heir = heir
    if (this.isListenedTo) this.#follow(heir)
  }

  /** Lets a cancel of the heir reach the listeners that are left. */
  #follow(heir: CancelScope): void {
    const { reason } = heir
    if (reason !== undefined) {
      // A shield has kept this cancel from them.
      this.#markCancelled(reason)
      return this.notifyAll(reason)
    }
    // A chain of weak links would take one garbage collection for each.
    for (const link of this.inner.filter((one) => one instanceof WeakLink)) {
      link.unlink()
      heir.link(link)
    }
    if (this.isListenedTo) heir.link(new WeakLink(this))
  }

  protected override onCancelled(reason: Cancelled): void {
    if (this.#reason !== undefined) return
    this.#markCancelled(reason)
    this.handOver()
  }

  #markCancelled(reason: Cancelled): void {
    this.#reason = reason
    this.#abortSignal()
  }

  #abortSignal(): void {
    if (this.#reason === undefined || this.#controller === undefined || this.#isPassedOn) return
    signalledCancels.add(this.#reason)
    this.#controller.abort(this.#reason)
  }

  /** Explains the cancel to code that runs in a block which has ended, unless the whole actor is stopping. */
  #noteNewWork(): void {
    const { reason } = this
    if (reason === undefined || currentScope().reason !== reason) return
    const scopes = currentScope().lineage()
    const block = scopes.findLast((one) => one.#reason === reason)!
    if (block.#hasEnded && !scopes.at(-1)!.cancelled) adviseDetach(reason, block.call?.functionId)
  }
}

/** How many operations began after this cancel, and threw it. The number keeps rising in a loop that catches it. */
export function failedCheckpoints(reason: Cancelled): number {
  return checkpointCounts.get(reason) ?? 0
}

/** The actor that a scope belongs to. */
export interface ScopeOwner {
  readonly name: string
  readonly scope: CancelScope
  /** The context in which the actor has started. */
  readonly startContext: SavedContext
}

/** Overrides the actor of the process, so that several actors can share one. */
export const OWNER: ScopeKey<ScopeOwner> = new ScopeKey()
/** The scope in which {@link outsideScopes} runs its function. The actors that start there keep it. */
export const BASE_SCOPE: ScopeKey<CancelScope> = new ScopeKey()

let processOwner: ScopeOwner | undefined
const unbounded = new CancelScope()

/** The scope that the calling code runs in: the nearest one above it, else the actor's, else one that never ends. */
export function currentScope(): CancelScope {
  return ambient.getStore() ?? processOwner?.scope ?? unbounded
}

/** The value that a scope has inherited, by default the current one. */
export function inherited<T>(key: ScopeKey<T>, scope?: CancelScope): T | undefined {
  // Most processes set no value, and need not look up the current scope.
  return key.values === undefined ? undefined : (scope ?? currentScope()).get(key)
}

/**
 * The `AbortSignal` of the scope that the calling code runs in, for `fetch` and other libraries.
 *
 * It aborts if that block is cancelled, and never after the block has succeeded. So for work that outlives a block,
 * take the signal before the block.
 *
 * @example
 * ```ts
 * await moveOnAfter(1_000, () => fetch(url, { signal: currentSignal() }))
 * ```
 */
export function currentSignal(): AbortSignal {
  return currentScope().signalForNewWork
}

/**
 * Sets the default scope for code that runs in no other, and saves the current context as that of the actor's start.
 * Returns a function that restores the previous ones.
 */
export function setProcessScope(scope: CancelScope, name: string): () => void {
  const before = processOwner
  processOwner = { name, scope, startContext: new SavedContext() }
  return () => {
    processOwner = before
  }
}

/** Like {@link setProcessScope}, but only for the scopes that belong to `scope`. */
export function setOwner(scope: CancelScope, name: string): void {
  scope.set(OWNER, { name, scope, startContext: new SavedContext() })
  // An actor's scope has no parent to inherit this from.
  const base = inherited(BASE_SCOPE)
  if (base !== undefined) scope.set(BASE_SCOPE, base)
}

function ownerOf(scope?: CancelScope): ScopeOwner | undefined {
  return inherited(OWNER, scope) ?? processOwner
}

/** The context in which a scope's actor has started. Without an actor, it is the current context. */
function startContextOf(scope?: CancelScope): SavedContext {
  return ownerOf(scope)?.startContext ?? new SavedContext()
}

/**
 * Runs a function outside any scope, trace and request: the program's own storages have their values of the actor's
 * start. Use it for resources that outlive their first user, such as connections: a socket's events run in the context
 * that opened it.
 */
export function outsideScopes<T>(body: () => T): T {
  const traced = tracing
  const scope = inherited(BASE_SCOPE)
  return startContextOf().run(() => ambient.run(scope, traced === undefined ? body : () => traced.outside(body)))
}

/** The scope of the actor that the calling code runs in, if any. */
export function actorScope(): CancelScope | undefined {
  return ownerOf()?.scope
}

/** Settles like the promise, or rejects with the reason as soon as the scope is cancelled. */
export function untilCancelled<T>(scope: CancelScope, promise: PromiseLike<T>): Promise<T> {
  const { promise: result, resolve, reject } = Promise.withResolvers<T>()
  const unlink = scope.onCancel(reject)
  promise.then(resolve, reject)
  return result.finally(unlink)
}
