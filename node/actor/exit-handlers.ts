import { inspect } from 'node:util'
import { CancelScope, currentScope } from '../scopes/cancel-scope.ts'
import { describeError, GreenroomError, InvalidArgument, LimitExceeded } from '../errors/errors.ts'
import { areaLog, warnOfSlowness } from './log.ts'
import { runningTime, startRealTimer } from '../scopes/clock.ts'
import { HoldableTimer } from '../scopes/holds.ts'
import { SavedContext } from '../scopes/saved-context.ts'

/** `onExit` handlers per actor. @limit Actors */
export const MAX_EXIT_HANDLERS = 1_000
/** The fraction of their time in which handlers run one by one. The remaining ones then start concurrently. */
const SEQUENTIAL_SHARE = 0.9

/** An actor's `onExit` handlers. They run once, in reverse order of registration. */
export class ExitHandlers {
  readonly #handlers: (() => unknown)[] = []
  #running: Promise<void> | undefined
  /** Set if a handler has thrown, or they have run out of time. */
  failure: GreenroomError | undefined

  get isEmpty(): boolean {
    return this.#handlers.length === 0
  }

  /** Returns a function that unregisters the handler. */
  add(release: () => unknown): () => void {
    if (typeof release !== 'function')
      throw new InvalidArgument(`onExit takes a function, got ${inspect(release, { depth: 0 })}`)
    if (this.#running !== undefined)
      throw new InvalidArgument('onExit was called too late: this actor has already run its exit handlers')
    if (this.#handlers.length >= MAX_EXIT_HANDLERS)
      throw new LimitExceeded(
        'MAX_EXIT_HANDLERS',
        `${MAX_EXIT_HANDLERS} onExit handlers are already registered: unregister some first`,
      )
    const context = new SavedContext()
    // The wrapper also lets two registrations of one function be removed separately.
    const handler = (): unknown => currentScope().runIn(context, release)
    this.#handlers.push(handler)
    return () => {
      const at = this.#handlers.indexOf(handler)
      if (at >= 0) this.#handlers.splice(at, 1)
    }
  }

  /** Runs the handlers within `ms`. Never rejects; later calls return the same promise. */
  run(ms: number): Promise<void> {
    this.#running ??= this.#run(ms)
    return this.#running
  }

  async #run(ms: number): Promise<void> {
    const handlers = this.#handlers.splice(0).reverse()
    if (handlers.length === 0) return
    // The actor's scope is already cancelled, and handlers may need to make calls.
    const scope = CancelScope.beside(currentScope())
    scope.deadline = runningTime() + ms
    const over = Promise.withResolvers<void>()
    const cutOff = (): void => {
      const what = `onExit handlers did not finish within ${Math.round(ms)} ms and were cut off`
      this.failure ??= new GreenroomError('CLEAN_UP_CUT_OFF', `${what}: do slow work before the actor ends`)
      warnOfSlowness('actor', what)
      scope.cancel(`the onExit handlers timed out after ${ms} ms`)
      over.resolve()
    }
    const timer = new HoldableTimer(scope, ms, cutOff, startRealTimer)
    const late = Promise.withResolvers<void>()
    const share = new HoldableTimer(scope, ms * SEQUENTIAL_SHARE, late.resolve, startRealTimer)
    const released: Promise<void>[] = []
    for (const handler of handlers) {
      released.push(this.#release(scope, handler))
      await Promise.race([released.at(-1), late.promise])
    }
    await Promise.race([Promise.all(released), over.promise])
    share.stop()
    timer.stop()
    scope.close()
  }

  async #release(scope: CancelScope, handler: () => unknown): Promise<void> {
    try {
      await scope.run(async () => await handler())
    } catch (error) {
      areaLog('actor').warn('an onExit handler failed', error)
      this.failure ??= new GreenroomError('CLEAN_UP_FAILED', `an onExit handler threw ${describeError(error)}`, {
        cause: error,
      })
    }
  }
}
