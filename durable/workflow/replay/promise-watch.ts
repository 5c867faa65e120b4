// Observes the promises of a workflow's code, to find the built-in races and rejections that nobody handles. A step cannot see
// either from inside an async function. The hooks only observe, and are on only while a workflow's own code may run.
import { AsyncResource, createHook } from 'node:async_hooks'
import { nextTick } from 'node:process'
import { promiseHooks } from 'node:v8'
import { isError } from '../../../node/errors/is-error.ts'
import { type CancelScope, currentScope } from '../../../node/scopes/cancel-scope.ts'
import { isAnyCancellationError } from '../../../node/scopes/cancellation-errors.ts'
import { builtInCallerOf } from '../format/call-site.ts'
import { isLoser, isPending, isUnusedResult, Records, type Role, roleOf, type Watched } from './watched-promise.ts'

export interface DecidedRace {
  /** False if the winner is a function, or a library's promise. */
  readonly isWonByStep: boolean
  /** Whether it now has a pending loser that nothing else awaits, and that is no timer or signal. */
  readonly hasDroppedLoser: () => boolean
}

/** The watches of workflow functions whose code may be running, by their cancel scopes. */
const active = new Map<CancelScope, PromiseWatch>()
let settlements = 0
let stopHooks: (() => void) | undefined
/** Set while the promises that are created are not the workflow's own. */
let isIgnoring = false

export class PromiseWatch {
  /** Notices a timer or I/O of the code. It is on only beside a constructed promise, which a library's callback may serve. */
  static readonly #callbackHook = createHook({
    init(_id, type, _trigger, resource) {
      const endsInThisTick = type === 'PROMISE' || type === 'TickObject' || resource instanceof AsyncResource
      const watch = endsInThisTick || isIgnoring ? undefined : currentWatch()
      if (watch !== undefined) watch.#hasCallbacks = true
    },
  })

  /** Whether the running code has waited for a timer or for I/O since it last got an answer. */
  isLate = false
  /** Counts the ticks of the code. A tick ends when no microtask is left. */
  tick = 0
  /** The last tick in which a timer or I/O has won a race, and left work of the code behind. */
  timerWinTick = -1
  /** Set if branches may be going on after a failure has ended their combinator. Their steps are then no mistake. */
  mayHaveStragglers = false
  /** The combinators that have settled since the last answer. */
  #ended: Watched[] = []
  readonly #outerScope = currentScope()
  readonly #combinators = new Set<Watched>()
  readonly #rejections = new Map<Watched, unknown>()
  /** For each error, when a promise with the role `relay` (watched-promise.ts) has last passed it on. */
  readonly #relayed = new Map<unknown, number>()
  #scope: CancelScope | undefined
  #stopAtCancel: (() => void) | undefined
  #created: Watched[] = []
  /** The inputs of each `Promise.all` that has rejected. */
  #orphans: Watched[] = []
  #lastCombinator: Watched | undefined
  #openRaces = 0
  #openConstructed = 0
  #hasCallbacks = false
  #effects = 0
  #hasTick = false
  readonly #onLateRace: () => void

  /** @param onLateRace called if the code races steps that have ended. The first in the list would win. */
  constructor(onLateRace: () => void) {
    this.#onLateRace = onLateRace
  }

  get hasOpenCombinator(): boolean {
    return this.#combinators.size > 0
  }

  /** Whether the code may be waiting for a combinator. A constructed promise without a handler joins no branches. */
  get hasUsedCombinator(): boolean {
    return this.#combinators.values().some(({ role, handlers }) => role !== 'custom' || handlers > 0)
  }

  /** Whether a `Promise.race` or `Promise.any` is open. */
  get isRacing(): boolean {
    return this.#openRaces > 0
  }

  /** Whether a combinator has settled since the last answer. The running code may then be outside its branches. */
  get followsCombinator(): boolean {
    return this.#ended.length > 0
  }

  /** Whether a combinator with unknown branches has settled since the last answer. */
  get followsUnknownCombinator(): boolean {
    return this.#ended.some(({ role }) => role !== 'all')
  }

  /** Whether a combinator is open, and no `Promise.all` has left a branch behind. */
  get awaitsAllBranches(): boolean {
    this.#orphans = this.#orphans.filter(isPending)
    return this.hasOpenCombinator && this.#orphans.length === 0
  }

  /** The races that the last answer has decided. */
  get decidedRaces(): DecidedRace[] {
    const inputsOfRaces = this.#ended.filter(({ role }) => role === 'race').map(({ inputs }) => inputs!)
    return inputsOfRaces.map((inputs) => ({
      isWonByStep: inputs.some((one) => isUnusedResult(one) || (!isPending(one) && one.role === 'operation')),
      hasDroppedLoser: () => inputs.some((one) => isLoser(one) && one.handlers === 1),
    }))
  }

  /** Watches the code in the current scope. */
  start(): void {
    this.#scope = currentScope()
    this.recordAnswer()
  }

  stop(): void {
    this.#effects = Infinity
    this.#scheduleTick()
  }

  /** Call it before the code gets the result of an operation. */
  recordAnswer(): void {
    this.#catchRejections()
    this.#ended = []
    this.isLate = false
    this.#activate()
  }

  /** Watches the promise that the code gets for an operation. */
  adopt<T>(promise: Promise<T>): Promise<T> {
    this.#activate()
    if (Records.of(promise) === undefined) this.#add(promise, undefined, 'operation')
    return promise
  }

  /** Runs greenroom's own work unwatched. */
  outside<T>(work: () => T): T {
    return this.#outerScope.run(work)
  }

  /** Runs an effect with the hooks off, unless a callback may wake the code meanwhile. The effect never rejects. */
  pauseFor<T>(effect: () => Promise<T>): Promise<T> {
    this.#effects += 1
    if (!this.#hasTick) this.#deactivateIfIdle()
    return this.outside(async () => {
      const result = await effect()
      this.#effects -= 1
      return result
    })
  }

  /** The rejections that have no handler, apart from cancels. */
  findUnhandled(): { readonly error: unknown; readonly isOperation: boolean }[] {
    for (const [one, error] of this.#rejections)
      if (one.handlers > 0 || one.settledAt < (this.#relayed.get(error) ?? 0)) this.#rejections.delete(one)
    return Array.from(this.#rejections, ([{ role }, error]) => ({ error, isOperation: role === 'operation' }))
  }

  static #onInit(this: void, promise: Promise<unknown>, handled: Promise<unknown> | undefined): void {
    if (isIgnoring) return
    const parent = handled && Records.of(handled)
    if (parent !== undefined) parent.handlers += 1
    const watch = currentWatch()
    // The `then` of a subclass can run any code, so its promises have no records.
    if (watch === undefined || Object.getPrototypeOf(promise) !== Promise.prototype) return
    const role = handled === undefined ? roleOf(builtInCallerOf(PromiseWatch.#onInit)) : 'plain'
    watch.#add(promise, parent, role)
  }

  static #onSettled(this: void, promise: Promise<unknown>): void {
    const one = Records.of(promise)
    one?.onSettled(one)
  }

  readonly #settle = (one: Watched): void => {
    const { parent, role, inputs } = one
    one.settledAt = ++settlements
    one.parent = undefined
    // For `await value`, V8 wraps the value in a child of the function's own promise. That child is no handler.
    if (parent !== undefined && isPending(parent)) {
      parent.handlers -= 1
      this.#created.push(parent)
      this.#scheduleTick()
    }
    if (!this.#combinators.delete(one)) return
    this.#ended.push(one)
    if (role === 'race') this.#openRaces -= 1
    if (role === 'race' && this.isLate && inputs!.some(isLoser)) this.timerWinTick = this.tick
    if (role === 'custom') this.#openConstructed -= 1
    if (role !== 'all' || !inputs!.some(isPending)) return
    this.#orphans = this.#orphans.concat(inputs!)
    this.mayHaveStragglers = true
  }

  #add(promise: Promise<unknown>, parent: Watched | undefined, role: Role): Watched {
    const inputs = role === 'all' || role === 'race' ? [] : undefined
    const origin = parent?.origin ?? role
    const one: Watched = { promise, onSettled: this.#settle, role, origin, parent, inputs, handlers: 0, settledAt: 0 }
    Records.add(one)
    if (role === 'custom') this.#addConstructed(one)
    else this.#created.push(one)
    if (inputs !== undefined || role === 'custom') this.#combinators.add(one)
    if (role === 'race') this.#openRaces += 1
    // A built-in combinator handles its inputs right after its creation.
    if (parent === undefined || parent === this.#lastCombinator) this.#lastCombinator = inputs && one
    else if (this.#lastCombinator !== undefined) this.#addInput(this.#lastCombinator, parent)
    this.#scheduleTick()
    return one
  }

  #addConstructed(one: Watched): void {
    this.#openConstructed += 1
    PromiseWatch.#callbackHook.enable()
    // It may be settled while the hooks are off. Our handler comes first, and switches them on.
    this.#observe(one)
  }

  #addInput(combinator: Watched, input: Watched): void {
    const { role, inputs } = combinator
    if (role === 'race' && isPending(combinator) && isUnusedResult(input) && inputs!.some(isUnusedResult))
      this.#onLateRace()
    inputs!.push(input)
  }

  #activate(): void {
    this.#stopAtCancel ??= this.#outerScope.onCancel(() => this.stop())
    active.set(this.#scope!, this)
    stopHooks ??= promiseHooks.createHook({
      init: PromiseWatch.#onInit,
      settled: PromiseWatch.#onSettled,
    }) as () => void
    if (this.#openConstructed > 0) PromiseWatch.#callbackHook.enable()
    this.#scheduleTick()
  }

  /** The promises that a callback creates unwatched would get no handler, and their rejection would end the process. */
  #deactivateIfIdle(): void {
    if (this.#hasCallbacks && this.#openConstructed > 0 && this.#effects !== Infinity) return
    this.#stopAtCancel?.()
    this.#stopAtCancel = undefined
    active.delete(this.#scope!)
    if (active.size > 0) return
    PromiseWatch.#callbackHook.disable()
    stopHooks?.()
    stopHooks = undefined
  }

  /** The tick comes after the code's microtasks, and before Node reports unhandled rejections. */
  #scheduleTick(): void {
    if (this.#hasTick) return
    this.#hasTick = true
    nextTick(() => {
      this.#hasTick = false
      this.isLate = true
      this.tick += 1
      this.#catchRejections()
      if (this.#effects > 0) this.#deactivateIfIdle()
    })
  }

  /**
   * Gives a handler to each new promise that has none, because its rejection would end the process. A relay gets one too, and so
   * does a race, which may settle while the hooks are off. A second handler on the others would end async stack traces.
   */
  #catchRejections(): void {
    for (const one of this.#created.splice(0))
      if (one.handlers === 0 || one.role === 'race' || one.role === 'relay') this.#observe(one)
  }

  #observe(one: Watched): void {
    const onSettled = (): void => {
      if (one.role === 'custom') this.#activate()
      if (isPending(one)) this.#settle(one)
    }
    const onRejected = (error: unknown): void => {
      onSettled()
      // A library's join has unknown branches. A timer's error does not count, because a replay may not repeat it.
      if (one.role === 'custom' && !this.isLate) this.mayHaveStragglers = true
      if (one.role === 'relay') this.#recordRelayed(error, one.settledAt)
      if (one.handlers === 0 && !isAnyCancellationError(error)) this.#rejections.set(one, error)
    }
    void unwatched(() => one.promise.then(onSettled, onRejected))
  }

  #recordRelayed(error: unknown, at: number): void {
    this.#relayed.set(error, Math.max(at, this.#relayed.get(error) ?? 0))
    if (isError(error) && 'suppressed' in error && 'error' in error)
      for (const part of [error.error, error.suppressed]) this.#recordRelayed(part, at)
  }
}

function currentWatch(): PromiseWatch | undefined {
  const scope = currentScope()
    .lineage()
    .find((one) => active.has(one))
  return scope && active.get(scope)
}

/** Resolves when no microtask is left, before any timer or I/O. Call it from a microtask. */
export function afterMicrotasks(): Promise<void> {
  return unwatched(() => new Promise((resolve) => nextTick(resolve)))
}

/** Hides the promises and handlers that a function creates before it returns. */
export function unwatched<T>(work: () => T): T {
  const before = isIgnoring
  isIgnoring = true
  try {
    return work()
  } finally {
    isIgnoring = before
  }
}
