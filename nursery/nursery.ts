import { noteBlockEnd } from '../node/scopes/block-ends.ts'
import { CancelScope, currentScope } from '../node/scopes/cancel-scope.ts'
import { WorkList } from '../node/scopes/open-work.ts'
import { Cancelled, describeDeath, InvalidArgument } from '../node/errors/errors.ts'
import { type Checked, readOptions } from '../node/input/read-options.ts'
import { checkBody, MAX_TIMEOUT_MS } from '../node/scopes/timeouts.ts'
import type { Target } from '../rpc/caller/target.ts'
import { takeArguments } from '../rpc/caller/take-arguments.ts'
import { type AnyFunction, exposedFunction } from '../rpc/functions/exposed.ts'
import type { RunResult } from '../rpc/caller/call-types.ts'
import type { Portal } from '../rpc/caller/portal.ts'
import { UNSENDABLE } from '../rpc/codec/unsupported-values.ts'
import { RemoteStream } from '../rpc/caller/remote-stream.ts'
import type { ActorExit, ActorProcess } from './process/actor-process.ts'
import type { ActorSpec } from './process/actor-spec.ts'
import { type ActorRuntime, currentRuntime, type LiveNursery } from './runtime/actor-runtime.ts'
import { childSettings } from './runtime/feature.ts'
import { TaskGroup, waitForResult } from './task-group.ts'
import { type EndingNursery, endOpenWork, InnerNursery } from './end-open-work.ts'
import { MainTasks } from './main-tasks.ts'
import {
  ACTOR_OPTIONS,
  type ActorOptions,
  actorSpec,
  checkRestart,
  type NurseryOptions,
  type NurserySettings,
  nurserySettings,
  oneShotOptions,
  type OneShotOptions,
  TASK_OPTIONS,
  type TaskOptions,
} from './nursery-options.ts'
import { attachReport, NurseryRecorder, type ChildRecorder, type NurseryReport } from './events/report.ts'
import type { AnyArguments } from './process/setup-options.ts'
import { throwIfStopped, loadPlacement, spawnActor, untilReady } from './spawn/spawn.ts'
import { SupervisedActor } from './supervision/supervised-actor.ts'
import { SupervisedTask } from './supervision/supervised-task.ts'
import { Supervisor } from './supervision/supervisor.ts'
import { unfinishedIn, warnIfCancelIgnored } from './runtime/unfinished-work.ts'

/** Extra time for a cancelled call's outcome to arrive after its actor was killed. */
const LATE_OUTCOME_MS = 1_000

/** A local task of a nursery. */
export interface LocalTask<T> {
  /**
   * Returns the task's value or throws its error, the same on every call. For a restarted task this is the outcome of
   * the last run.
   *
   * A cancel point. Cancelling the wait does not cancel the task.
   *
   * @throws Cancelled if the current scope is cancelled and the task has not ended
   */
  result(): Promise<T>
}

/** Starts actors and local tasks that cannot outlive the `openNursery` call. */
export interface Nursery {
  /**
   * Starts a one-shot: an actor that runs one exposed function and then exits. It stays for up to 5,000 ms longer while
   * one-shots that ran alongside it are unfinished, because they may still call it.
   *
   * `portal.result()` returns the function's result. It is a cancel point, and cancelling the wait does not stop the
   * actor. If the result is a stream, read it to the end or close it, because the producer waits for its reader.
   *
   * @param name the actor's name (1 to 256 bytes, need not be unique), or options that include it
   * @returns a portal, once the actor is running
   * @throws BootFailed if the actor fails to start
   * @throws NotExposed if the function was not exposed
   * @throws Cancelled if the nursery is cancelled during the start, after the process has exited
   */
  runInActor<F extends AnyFunction>(
    name: string | OneShotOptions,
    fn: F,
    ...args: Parameters<F>
  ): Promise<Portal<RunResult<F>>>
  /**
   * Starts an actor that serves calls until it is cancelled. The nursery waits for it.
   *
   * With a restart strategy, the portal keeps working across restarts. Calls in flight when the process dies reject
   * with `ActorDied`. Later calls wait for the new process, or until their scope is cancelled.
   *
   * A cancel point. Cancelling the start, for example with `failAfter`, stops the new process.
   *
   * A call in flight when the actor is stopped because a sibling has failed rejects with a `RemoteActorError` whose
   * `cause` is `Cancelled`. A stream or context that had not yet begun goes to the next process, unless one of its
   * arguments is a stream.
   *
   * @param name 1 to 256 bytes; need not be unique
   * @returns a portal, once the actor is running and its `setup` has returned
   * @throws BootFailed if the actor fails to start, or its `setup` fails; the first start is never retried
   * @throws NotExposed if `setup` was not exposed
   */
  startActor<Args extends unknown[] = AnyArguments>(name: string, options?: ActorOptions<Args>): Promise<Portal<never>>
  /**
   * Starts a task in this process. As with an actor, the nursery waits for it and fails if it fails.
   *
   * @throws InvalidArgument if `restart` is set but the nursery has no restart strategy
   */
  start<T>(task: () => T | Promise<T>, options?: TaskOptions): LocalTask<T>
  /** Cancels the body and every child. `openNursery` returns normally once they have all ended. */
  cancel(): void
  readonly cancelled: boolean
  /** Aborts when the nursery is cancelled. */
  readonly signal: AbortSignal
  /** Each child's outcome so far, with its restarts and shutdown steps. Still readable after the nursery ends. */
  readonly report: NurseryReport
}

/**
 * Runs `body` with a nursery, waits for every actor and task started in it, and returns the body's value. This is
 * Trio's nursery, extended across processes.
 *
 * The first failure of the body or a child cancels the rest at once. The error is thrown after all processes have
 * exited. With a restart `strategy`, the nursery instead supervises its actors as an Erlang supervisor does.
 *
 * - The nursery includes every error that was thrown: simultaneous ones, equal ones, and those from clean-up code. A
 *   child that would have failed later, but was cancelled first, counts as cancelled.
 * - The nursery never includes its own cancellation, or the death of an actor that it has killed at a cancel.
 * - It fails with `ActorDied` if an actor's `onExit` handlers throw or are cut off, or any clean-up of its orderly end is.
 * - Within one function, JavaScript lets an error in a `finally` block replace the earlier error, so the nursery sees
 *   only the later one. `await using` keeps both in a `SuppressedError`, and the nursery's message shows both.
 * - A task that fails makes its nursery fail, even if nobody reads its `result()`.
 * - When its body and children have ended, it waits for the calls that are still open, such as the loser of a race.
 *   If one of those fails, that is logged. It closes the remote streams and contexts that are left.
 * - Some work moves to the enclosing block instead: what the body returns, also in a plain array or object;
 *   subscriptions and watchers; and, with a warning, a stream or context that somebody is still reading.
 * - If you do not await `openNursery`, that nursery is cancelled with the nearest open block. An enclosing nursery that
 *   ends first warns of it. An error that it throws is an unhandled rejection.
 *
 * @throws the error itself after one failure, or an `AggregateError` after several, in order of occurrence. Errors
 *   thrown during cancellation, such as in `finally`, are included, and the message shows them as a tree.
 * @throws InvalidArgument if `body` is not a function or an option is invalid
 * @throws TooManyRestarts if more than `maxRestarts` restarts are needed within `withinMs`
 * @example
 * ```ts
 * await run(() => openNursery(async (nursery) => {
 *   const portal = await nursery.runInActor('linguist', cellarDoor)
 *   console.log(await portal.result())
 * }))
 * ```
 */
export async function openNursery<T>(
  body: (nursery: Nursery) => T | Promise<T>,
  options: NurseryOptions = {},
): Promise<T> {
  checkBody('openNursery', body)
  const runtime = currentRuntime()
  const { depth, graceMs } = runtime.options
  const settings = nurserySettings(options, depth, graceMs)
  const block = new NurseryBlock(runtime, new CancelScope(currentScope()), settings)
  const ended = runtime.track(block, () => block.run(body))
  const listed = block.work.outer?.add(new InnerNursery(block, ended))
  try {
    return await ended
  } finally {
    listed?.unlink()
  }
}

/** Makes trees show a nursery as a part of a pool. */
export function markAsPool(nursery: Nursery, name: string): void {
  ;(nursery as NurseryBlock).recorder.pool = name
}

/** Adds a failure to a nursery, also to one that is cancelled. */
export function failNursery(nursery: Nursery, error: unknown): void {
  ;(nursery as NurseryBlock).fail(error)
}

class NurseryBlock implements Nursery, LiveNursery, EndingNursery {
  readonly #runtime: ActorRuntime
  readonly scope: CancelScope
  readonly work: WorkList
  readonly #settings: NurserySettings
  readonly recorder: NurseryRecorder
  readonly #group: TaskGroup
  readonly #supervisor: Supervisor | undefined
  readonly #unread = new Set<RemoteStream<unknown>>()
  readonly #mainTasks: MainTasks
  /** Removes its listener, which must not move to the enclosing block. */
  readonly #unlink: () => void
  #ownCancel: Cancelled | undefined
  #bodyName = ''
  runningBody: string | undefined

  constructor(runtime: ActorRuntime, scope: CancelScope, settings: NurserySettings) {
    this.#runtime = runtime
    this.scope = scope
    this.work = new WorkList(scope.work)
    scope.work = this.work
    this.#settings = settings
    this.recorder = new NurseryRecorder(runtime.actor.name, (fact) => runtime.events.emit(fact))
    this.#group = new TaskGroup(runtime.actor.name, scope, (id) => runtime.children.find(id)?.endedFor)
    this.#mainTasks = new MainTasks(runtime, this.#group, scope)
    this.#supervisor = this.#supervise()
    this.#unlink = scope.onCancel((reason) => this.#onCancel(reason))
  }

  get [UNSENDABLE](): string {
    return 'a Nursery (start actors where it is, and send their names)'
  }

  get name(): string {
    return `${this.#bodyName === '' ? 'a nursery' : `the nursery '${this.#bodyName}'`} of ${this.#runtime.actor.name}`
  }

  get graceMs(): number {
    return this.#settings.graceMs
  }

  get cancelled(): boolean {
    return this.scope.cancelled
  }

  get signal(): AbortSignal {
    return this.scope.signal
  }

  get report(): NurseryReport {
    return this.recorder.read()
  }

  cancel(): void {
    this.#ownCancel ??= new Cancelled(this.#runtime.actor.name, 'nursery.cancel()')
    this.scope.cancel(this.#ownCancel)
  }

  fail(error: unknown): void {
    this.#group.fail(error)
  }

  async run<T>(body: (nursery: Nursery) => T | Promise<T>): Promise<T> {
    let thrown: unknown
    try {
      return await this.#run(body)
    } catch (error) {
      thrown = error
      attachReport(error, this.report)
      throw error
    } finally {
      noteBlockEnd(this.scope, thrown)
    }
  }

  async #run<T>(body: (nursery: Nursery) => T | Promise<T>): Promise<T> {
    let value: T | undefined
    // The enclosing scope may predate the actor, but children must not outlive the actor, so link them. Scopes inside
    // the actor need no link, and a link would bypass their shields.
    const actor = this.#runtime.scope
    const unlink = this.scope.belongsTo(actor) ? undefined : actor.onCancel((reason) => this.scope.cancel(reason))
    const unwatch = warnIfCancelIgnored(this.scope, 'a nursery', () => this.#unboundedWork(), this.graceMs)
    this.#bodyName = body.name
    this.runningBody = this.#bodyName
    try {
      value = await this.scope.run(async () => await body(this))
    } catch (error) {
      this.#group.fail(error, 'the block')
    }
    this.runningBody = undefined
    // Drain unread streams, or their producers would wait for ever.
    for (const stream of this.#unread) this.#group.track(drain(stream))
    await this.#group.join()
    this.work.close()
    if (!this.work.isEmpty) await endOpenWork(this, value)
    unwatch()
    unlink?.()
    this.#unlink()
    this.scope.end()
    this.recorder.close()
    this.#group.throwFailures()
    if (this.scope.reason !== this.#ownCancel) await this.scope.finalCheckpoint()
    return value as T
  }

  /** Lists nothing while actors are stopping: their grace periods bound that wait, and local code may be waiting for them. */
  #unboundedWork(): string[] {
    // The drain bounds this clean-up, and reports if it takes too long.
    if (this.#runtime.drain.awaitsUserCode) return []
    const isStopping = this.#runtime.children.list().some(({ stoppingSince }) => stoppingSince !== undefined)
    return isStopping ? [] : unfinishedIn(this)
  }

  start<T>(task: () => T | Promise<T>, options: TaskOptions = {}): LocalTask<T> {
    this.#group.assertOpen()
    checkBody('start', task)
    const { restart } = readOptions('start', options, TASK_OPTIONS)
    checkRestart(restart, this.#settings.strategy)
    const name = task.name === '' ? 'task' : task.name
    const recorder = this.recorder.open('task', name)
    if (restart !== undefined && this.#supervisor !== undefined) {
      const supervised = new SupervisedTask(name, task, restart, recorder, this.scope)
      this.#group.track(this.#supervisor.add(supervised).then(async ({ done }) => await done))
      return { result: () => this.#group.share(waitForResult(supervised.result, name)) }
    }
    const running = this.scope.run(async () => await task())
    recorder.up()
    this.#group.track(running, `task ${name}`)
    running.then(
      () => recorder.end('done'),
      (error: unknown) => this.#recordEnd(recorder, error),
    )
    return { result: () => this.#group.share(waitForResult(running, name)) }
  }

  async startActor(name: string, given: ActorOptions = {}): Promise<Portal<never>> {
    const options = readOptions('startActor', given, ACTOR_OPTIONS)
    if (options.on !== undefined) await loadPlacement(this.#runtime)
    if (this.scope.cancelled) await this.scope.checkpoint()
    this.#group.assertOpen()
    checkRestart(options.restart, this.#settings.strategy)
    const spec = this.#specOf(name, options)
    const recorder = this.recorder.open('actor', name)
    if (this.#supervisor !== undefined) {
      const actor = new SupervisedActor(this.#runtime, spec, options.restart ?? 'permanent', recorder, (id, exit) =>
        this.#onActorExit(id, exit),
      )
      const adding = this.#supervisor.add(actor)
      // The process exists by now, so a scope that was already cancelled stops it too.
      const unlink = currentScope().onCancel((reason) => void actor.stop(reason).catch(() => {}))
      // Track the child from the start. A failed start is thrown only to the caller.
      this.#group.track(
        adding.then(
          async ({ done }) => await done,
          () => {},
        ),
      )
      const { done } = await adding.finally(unlink)
      // Under another strategy, a move would restart the other replicas too.
      if (spec.spread !== undefined && actor.restart === 'permanent' && this.#settings.strategy === 'one-for-one')
        void (await import('./placement/spread.ts')).spreadOf(this.#runtime).keepApart(actor, done)
      return this.#runtime.rpc.portal<never>(actor)
    }
    const { process, target } = await this.#boot(spec, recorder)
    this.#group.track(this.#superviseDaemon(process, recorder))
    return this.#runtime.rpc.portal<never>(target)
  }

  async runInActor<F extends AnyFunction>(
    nameOrOptions: string | OneShotOptions,
    fn: F,
    ...args: Parameters<F>
  ): Promise<Portal<RunResult<F>>> {
    return await takeArguments(args, (values) => this.#startOneShot(nameOrOptions, fn, values as Parameters<F>))
  }

  async #startOneShot<F extends AnyFunction>(
    nameOrOptions: string | OneShotOptions,
    fn: F,
    args: Parameters<F>,
  ): Promise<Portal<RunResult<F>>> {
    const { id, module } = exposedFunction(fn)
    if (module === undefined)
      throw new InvalidArgument(`runInActor needs the code of ${id}, which named() lacks: import the function itself`)
    const { name, ...options } = oneShotOptions(nameOrOptions)
    if (options.on !== undefined) await loadPlacement(this.#runtime)
    if (this.scope.cancelled) await this.scope.checkpoint()
    this.#group.assertOpen()
    const spec = this.#specOf(name, { ...options, modules: [module] })
    const recorder = this.recorder.open('one-shot', name)
    const onStarted = this.#mainTasks.expect()
    const { process, target } = await this.#boot(spec, recorder).catch((error: unknown) => {
      onStarted()
      throw error
    })
    const result = this.scope.run(() => this.#runtime.rpc.portal(target).run(fn, ...args))
    const main: Promise<unknown> = result instanceof RemoteStream ? result.finished() : result
    onStarted(main)
    this.#group.track(this.#mainTasks.supervise(process, target.id, main, recorder))
    if (result instanceof RemoteStream) this.#unread.add(result)
    return this.#runtime.rpc.portal(target, () => {
      if (!(result instanceof RemoteStream)) return waitForResult(result, name) as RunResult<F>
      this.#unread.delete(result)
      return result
    })
  }

  #specOf(name: string, options: Checked<ActorOptions>): ActorSpec {
    const spec = actorSpec(name, options, this.#settings, this.#runtime.options.startMethod)
    return { ...spec, settings: childSettings(this.#runtime, options) }
  }

  /** Registers the child before the first await, so that a cancel at any moment reaches it. */
  async #boot(spec: ActorSpec, recorder: ChildRecorder): Promise<{ process: ActorProcess; target: Target }> {
    const process = spawnActor(this.#runtime, spec, recorder)
    const end = (reason: Cancelled): void => void process.end(reason, spec.graceMs)
    const unlink = this.scope.onCancel(end)
    this.#group.track(process.exited.then(unlink))
    const unlinkCaller = currentScope().onCancel(end)
    try {
      const target = await untilReady(this.#runtime, process, recorder, spec.setup)
      this.#group.track(process.exited.then((exit) => this.#onActorExit(target.id, exit)))
      // Fail at once, without waiting for the crashed actor's clean-up.
      void process.crashed.then((death) => this.#group.fail(death))
      await throwIfStopped(process)
      return { process, target }
    } catch (error) {
      this.#recordEnd(recorder, error instanceof Cancelled ? undefined : error)
      throw error
    } finally {
      unlinkCaller()
    }
  }

  async #superviseDaemon(process: ActorProcess, recorder: ChildRecorder): Promise<void> {
    const { death, planned } = await process.exited
    if (planned === undefined) this.#recordEnd(recorder, death)
    else recorder.stopped(planned)
    if (death !== undefined) throw death
  }

  #onActorExit(id: string, { kind }: ActorExit): void {
    if (kind === 'shutdown') this.#group.ended(id)
  }

  #supervise(): Supervisor | undefined {
    const { strategy } = this.#settings
    if (strategy === 'one-cancels-all') return undefined
    const settings = { ...this.#settings, strategy }
    return new Supervisor({
      actor: this.#runtime.actor.name,
      settings,
      onFailure: (error) => this.#group.fail(error),
    })
  }

  #onCancel(reason: Cancelled): void {
    // The nursery waits for its actors to shut down anyway, so let its calls wait as long for clean-up errors.
    this.scope.ackMs = Math.min(MAX_TIMEOUT_MS, this.graceMs * 1.25 + LATE_OUTCOME_MS)
    if (this.#supervisor !== undefined) this.#group.track(this.#supervisor.close(reason))
  }

  #recordEnd(recorder: ChildRecorder, error: unknown): void {
    if (error === undefined || this.#group.isCancellationError(error)) recorder.end('cancelled')
    else recorder.end('failed', describeDeath(error, recorder.name))
  }
}

async function drain(stream: RemoteStream<unknown>): Promise<void> {
  for await (const _ of stream);
}
