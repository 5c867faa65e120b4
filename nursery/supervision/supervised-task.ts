import { containFailure } from '../../node/actor/contain-failure.ts'
import { areaLog } from '../../node/actor/log.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { isCancellationError } from '../../node/scopes/cancellation-errors.ts'
import { SavedContext } from '../../node/scopes/saved-context.ts'
import { type Cancelled, describeError } from '../../node/errors/errors.ts'
import type { ChildRecorder } from '../events/report.ts'
import type { RestartPolicy } from './restart-policy.ts'
import type { ChildExit, Supervised } from './supervisor.ts'

/** A supervised local task across all its runs. Local code cannot be killed, so `stop` cancels it and waits. */
export class SupervisedTask<T> implements Supervised {
  readonly name: string
  readonly restart: RestartPolicy
  readonly recorder: ChildRecorder
  readonly #task: () => T | Promise<T>
  readonly #outer: CancelScope
  /** Each run begins in the context that has started the task, even if a sibling causes the restart. */
  readonly #context = new SavedContext()
  readonly #result = Promise.withResolvers<T>()
  /** Settles with the outcome of the final run. */
  readonly result = this.#result.promise
  /** Outcome of the latest run. */
  #last: { readonly value: T } | { readonly error: unknown } | undefined
  #scope = new CancelScope()
  #run: Promise<ChildExit> | undefined
  /** Whether the latest run has thrown. The work that it has left may still be ending. */
  #hasThrown = false

  /** @param outer the nursery's scope. Only the supervisor cancels the task. */
  constructor(
    name: string,
    task: () => T | Promise<T>,
    restart: RestartPolicy,
    recorder: ChildRecorder,
    outer: CancelScope,
  ) {
    this.name = name
    this.#outer = outer
    this.#task = task
    this.restart = restart
    this.recorder = recorder
    this.result.catch(() => {})
  }

  async start(onExit: (exit: ChildExit) => void): Promise<void> {
    const scope = CancelScope.beside(this.#outer)
    scope.work = this.#outer.work
    this.#scope = scope
    const run = Promise.withResolvers<ChildExit>()
    // Set this first: the task may cancel its nursery synchronously, which then waits for this run.
    this.#run = run.promise
    this.recorder.up()
    run.resolve(this.#perform(scope))
    void run.promise.then((exit) => {
      if (scope.ownReason === undefined) onExit(exit)
    })
  }

  async stop(reason: Cancelled): Promise<void> {
    this.recorder.step('cancel', `${reason.by}: ${reason.why}`)
    const hadThrown = this.#hasThrown
    this.#scope.cancel(reason)
    const exit = await this.#run
    if (exit?.kind !== 'abnormal') return
    if (!hadThrown) throw exit.error
    // This is no failure of the stop: a moment later, the task would have been waiting for its restart.
    areaLog('nursery').warn(`${this.name} failed just before it was stopped: ${describeError(exit.error)}`)
  }

  finished(exit: ChildExit): void {
    if (exit.kind === 'abnormal') this.recorder.end('failed', describeError(exit.error))
    else this.recorder.end(exit.kind === 'normal' ? 'done' : 'cancelled')
    if (this.#last !== undefined && 'value' in this.#last) this.#result.resolve(this.#last.value)
    else this.#result.reject(this.#last === undefined ? this.#scope.reason : this.#last.error)
  }

  async #perform(scope: CancelScope): Promise<ChildExit> {
    this.#hasThrown = false
    try {
      const run = async (): Promise<T> =>
        await containFailure(`the task '${this.name}'`, async () => await this.#callTask())
      this.#last = { value: await scope.runIn(this.#context, run) }
      return { kind: 'normal' }
    } catch (error) {
      this.#last = { error }
      return isCancellationError(error, scope.reason) ? { kind: 'shutdown' } : { kind: 'abnormal', error }
    } finally {
      scope.end()
    }
  }

  async #callTask(): Promise<T> {
    const task = this.#task
    try {
      return await task()
    } catch (error) {
      this.#hasThrown = true
      throw error
    }
  }
}
