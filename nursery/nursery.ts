import { CancelScope, currentScope } from '../node/scopes/cancel-scope.ts'
import { Cancelled, describeDeath } from '../node/errors/errors.ts'
import { readOptions } from '../node/input/read-options.ts'
import { checkBody, MAX_TIMEOUT_MS } from '../node/scopes/timeouts.ts'
import type { Target } from '../rpc/caller/target.ts'
import { leaveArguments } from '../rpc/streams/argument-pumps.ts'
import { type AnyFunction, exposedFunction } from '../rpc/functions/exposed.ts'
import type { RunResult } from '../rpc/caller/call-types.ts'
import type { Portal } from '../rpc/caller/portal.ts'
import { CANNOT_TRAVEL } from '../rpc/codec/unsupported-values.ts'
import { RemoteStream } from '../rpc/caller/remote-stream.ts'
import { isStream } from '../rpc/streams/stream-sources.ts'
import { transferable } from '../rpc/codec/transferable.ts'
import type { ActorExit, ActorProcess } from './process/actor-process.ts'
import { type ActorRuntime, currentRuntime, type LiveNursery } from './runtime/actor-runtime.ts'
import { Family } from './task-group.ts'
import { MainTasks } from './main-tasks.ts'
import {
  ACTOR_OPTIONS,
  type ActorOptions,
  type ActorSpec,
  actorSpec,
  checkRestart,
  defaultGrace,
  type NurseryOptions,
  type NurserySettings,
  nurserySettings,
  oneShotOptions,
  type OneShotOptions,
  TASK_OPTIONS,
  type TaskOptions,
} from './nursery-options.ts'
import { attachReport, Books, type ChildPage, type NurseryReport } from './events/report.ts'
import { assertKept, preparePlacing, spawnActor, untilReady } from './spawn.ts'
import { SupervisedActor } from './supervision/supervised-actor.ts'
import { SupervisedTask } from './supervision/supervised-task.ts'
import { Supervisor } from './supervision/supervisor.ts'
import { unfinishedIn, warnIfCancelIgnored } from './runtime/unfinished-work.ts'
import { untilEnded } from './until-ended.ts'

/** Milliseconds by which the outcome of a cancelled call may come after its actor was ended by force. */
const LATE_OUTCOME_MS = 1_000

/** A local task of a nursery. */
export interface LocalTask<T> {
  /**
   * The task's value or error, the same each time; of a restarted task, that of its last run.
   *
   * A cancel point: giving it up does not end the task. What is there already is given in a cancelled scope as well.
   *
   * @throws Cancelled as soon as the current scope is cancelled, unless the task has ended
   */
  result(): Promise<T>
}

/** The children of one block: local tasks and actors, which end together. */
export interface Nursery {
  /**
   * Starts a process that runs one exposed function as its main task and ends with it, or up to 5,000 ms later while
   * other one-shots that ran beside it are not done.
   *
   * @param name 1 to 256 bytes; several actors may share one; or the name with what else is said of the actor
   * @returns once the actor is up; `portal.result()` gives what the function gives, and is a cancel point that does not
   * end the actor; a stream has to be read to its end or left, since its producer waits for its reader
   * @throws BootFailed when the process does not become an actor
   * @throws NotExposed when the function was not exposed
   * @throws Cancelled when the nursery is cancelled meanwhile; the process is gone then
   */
  runInActor<F extends AnyFunction>(
    name: string | OneShotOptions,
    fn: F,
    ...args: Parameters<F>
  ): Promise<Portal<RunResult<F>>>
  /**
   * Starts a process that serves calls until it is cancelled: the block waits for it.
   *
   * In a nursery whose strategy restarts, the portal goes on working over restarts: calls in flight when the process
   * dies reject with `ActorDied`, later ones wait for the next process, bounded by their scope.
   *
   * A cancel point: whoever gives a start up, by `failAfter` say, has its process ended.
   *
   * @param name 1 to 256 bytes; several actors may share one
   * @throws BootFailed when the process does not become an actor; a first start is not tried again
   */
  startActor(name: string, options?: ActorOptions): Promise<Portal<never>>
  /**
   * Starts a local task under the same rules as an actor.
   *
   * @throws InvalidArgument when `restart` is given and the nursery's strategy restarts nobody
   */
  start<T>(task: () => T | Promise<T>, options?: TaskOptions): LocalTask<T>
  /** Ends the block normally: every child is cancelled, its process gone before `openNursery` returns. */
  cancel(): void
  readonly cancelled: boolean
  /** Aborts with the nursery. */
  readonly signal: AbortSignal
  /** What became of each child up to now, and what was done to end it; also after the block has ended. */
  readonly report: NurseryReport
}

/**
 * Runs a block whose children end with it, as Trio's nurseries do, across processes.
 *
 * The first failure, of the body or of a child, cancels all the others at once; the block waits until their processes
 * are gone and throws. Without a failure it waits for all children and returns the body's value. With a `strategy` that
 * restarts, actors are supervised as by Erlang's supervisors.
 *
 * @throws the failure when there is one; an `AggregateError` of all of them, the first one first, when there are more,
 * those raised in answer to the cancel (in `finally`, say) included: its message shows them as a tree
 * @throws InvalidArgument when the body is no function: it comes first, the options second
 * @throws TooManyRestarts when children would be restarted more often than `maxRestarts` within `withinMs`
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
  const block = new Block(runtime, new CancelScope(currentScope()), settings)
  return await runtime.track(block, async () => await block.run(body))
}

class Block implements Nursery, LiveNursery {
  readonly #runtime: ActorRuntime
  readonly scope: CancelScope
  readonly #settings: NurserySettings
  readonly books: Books
  readonly #family: Family
  readonly #supervisor: Supervisor | undefined
  readonly #unread = new Set<RemoteStream<unknown>>()
  readonly #mainTasks: MainTasks
  #ownCancel: Cancelled | undefined
  runningBody: string | undefined

  constructor(runtime: ActorRuntime, scope: CancelScope, settings: NurserySettings) {
    this.#runtime = runtime
    this.scope = scope
    this.#settings = settings
    this.books = new Books(runtime.actor.name, (fact) => runtime.events.emit(fact))
    this.#family = new Family(runtime.actor.name, scope, (id) => runtime.children.find(id)?.endedFor)
    this.#mainTasks = new MainTasks(runtime, this.#family, scope)
    // The nursery waits for the ladder of its actors, so its calls wait as long for what the actors raise in answer.
    scope.onCancel(() => {
      scope.ackMs = Math.min(MAX_TIMEOUT_MS, settings.graceMs * 1.25 + LATE_OUTCOME_MS)
    })
    this.#supervisor = this.#supervise()
  }

  get [CANNOT_TRAVEL](): string {
    return 'a Nursery (start actors where it is, and send their names)'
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
    return this.books.read()
  }

  cancel(): void {
    this.#ownCancel ??= new Cancelled(this.#runtime.actor.name, 'nursery.cancel()')
    this.scope.cancel(this.#ownCancel)
  }

  async run<T>(body: (nursery: Nursery) => T | Promise<T>): Promise<T> {
    try {
      return await this.#run(body)
    } catch (error) {
      attachReport(error, this.report)
      throw error
    }
  }

  async #run<T>(body: (nursery: Nursery) => T | Promise<T>): Promise<T> {
    let value: T | undefined
    // The scope around it may be older than the actor, which its children must not outlive. Of the others each hears of that
    // end in its time: a shield's is not over yet.
    const actor = this.#runtime.scope
    const unlink = this.scope.belongsTo(actor) ? undefined : actor.onCancel((reason) => this.scope.cancel(reason))
    const unwatch = warnIfCancelIgnored(this.scope, 'a nursery', () => this.#unboundedWork(), this.graceMs)
    this.runningBody = body.name
    try {
      value = await this.scope.run(async () => await body(this))
    } catch (error) {
      this.#family.fail(error, 'the block')
    }
    this.runningBody = undefined
    // A stream that nobody asked for must not keep its producer waiting for ever.
    for (const stream of this.#unread) this.#family.adopt(drain(stream))
    await this.#family.gone()
    unwatch()
    unlink?.()
    this.scope.close()
    this.books.close()
    this.#family.throwFailures()
    if (this.scope.reason !== this.#ownCancel) await this.scope.checkpoint()
    return value as T
  }

  /** Lists nothing while actors are stopping: their grace periods bound that wait, and local code may be waiting for them. */
  #unboundedWork(): string[] {
    const isStopping = this.#runtime.children.list().some(({ stoppingSince }) => stoppingSince !== undefined)
    return isStopping ? [] : unfinishedIn(this)
  }

  start<T>(task: () => T | Promise<T>, options: TaskOptions = {}): LocalTask<T> {
    this.#family.assertOpen()
    checkBody('start', task)
    const { restart } = readOptions('start', options, TASK_OPTIONS)
    checkRestart(restart, this.#settings.strategy)
    const name = task.name === '' ? 'task' : task.name
    const page = this.books.open('task', name)
    if (restart !== undefined && this.#supervisor !== undefined) {
      const supervised = new SupervisedTask(name, task, restart, page, this.scope)
      this.#family.adopt(this.#supervisor.add(supervised).then(async ({ done }) => await done))
      return { result: () => this.#family.share(untilEnded(supervised.result, name)) }
    }
    const running = this.scope.run(async () => await task())
    page.up()
    this.#family.adopt(running, `task ${name}`)
    running.then(
      () => page.end('done'),
      (error: unknown) => this.#write(page, error),
    )
    return { result: () => this.#family.share(untilEnded(running, name)) }
  }

  async startActor(name: string, given: ActorOptions = {}): Promise<Portal<never>> {
    const options = readOptions('startActor', given, ACTOR_OPTIONS)
    if (options.on !== undefined) await preparePlacing()
    if (this.scope.cancelled) await this.scope.checkpoint()
    this.#family.assertOpen()
    checkRestart(options.restart, this.#settings.strategy)
    const spec = actorSpec(name, options, this.#settings, this.#runtime.options.startMethod)
    const page = this.books.open('actor', name)
    if (this.#supervisor !== undefined) {
      const actor = new SupervisedActor(this.#runtime, spec, options.restart ?? 'permanent', page, (id, exit) =>
        this.#gone(id, exit),
      )
      const adding = this.#supervisor.add(actor)
      // Its process is there by now: a scope that was cancelled before ends it as well.
      const unlink = currentScope().onCancel((reason) => void actor.stop(reason).catch(() => {}))
      // In the books from the very start; that it did not start is told to the caller alone.
      this.#family.adopt(
        adding.then(
          async ({ done }) => await done,
          () => {},
        ),
      )
      await adding.finally(unlink)
      return this.#runtime.rpc.portal<never>(actor)
    }
    const { process, target } = await this.#boot(spec, page)
    this.#family.adopt(this.#superviseDaemon(process, page))
    return this.#runtime.rpc.portal<never>(target)
  }

  async runInActor<F extends AnyFunction>(
    nameOrOptions: string | OneShotOptions,
    fn: F,
    ...args: Parameters<F>
  ): Promise<Portal<RunResult<F>>> {
    const { module } = exposedFunction(fn)
    const { name, ...options } = oneShotOptions(nameOrOptions)
    for (const [i, arg] of args.entries()) if (!isStream(arg)) transferable(arg, `args[${i}]`)
    if (options.on !== undefined) await preparePlacing()
    if (this.scope.cancelled) await this.scope.checkpoint()
    this.#family.assertOpen()
    const spec = actorSpec(name, { ...options, modules: [module] }, this.#settings, this.#runtime.options.startMethod)
    const page = this.books.open('one-shot', name)
    const { depth, graceMs } = this.#runtime.options
    // Who has no grace is killed when it is cancelled, and still releases what it holds when it ends by itself.
    const ownEndMs = spec.graceMs === 0 ? defaultGrace(depth, graceMs) : spec.graceMs
    const { process, target } = await this.#boot(spec, page, ownEndMs).catch(async (error: unknown) => {
      await leaveArguments(args)
      throw error
    })
    const result = this.scope.run(() => this.#runtime.rpc.portal(target).run(fn, ...args))
    const main: Promise<unknown> = result instanceof RemoteStream ? result.finished() : result
    this.#family.adopt(this.#mainTasks.supervise(process, target.id, main, page))
    if (result instanceof RemoteStream) this.#unread.add(result)
    return this.#runtime.rpc.portal(target, () => {
      if (!(result instanceof RemoteStream)) return untilEnded(result, name) as RunResult<F>
      this.#unread.delete(result)
      return result
    })
  }

  /** A child is in the nursery's books before its process exists, so a cancel at any moment reaches it. */
  async #boot(
    spec: ActorSpec,
    page: ChildPage,
    graceMs = spec.graceMs,
  ): Promise<{ process: ActorProcess; target: Target }> {
    const process = spawnActor(this.#runtime, { ...spec, graceMs, cancelGraceMs: spec.graceMs }, page)
    const end = (reason: Cancelled): void => void process.end(reason, spec.graceMs)
    const unlink = this.scope.onCancel(end)
    this.#family.adopt(process.exited.then(unlink))
    const unlinkCaller = currentScope().onCancel(end)
    try {
      const target = await untilReady(this.#runtime, process, page)
      this.#family.adopt(process.exited.then((exit) => this.#gone(target.id, exit)))
      // Its own clean-up keeps nobody waiting.
      void process.crashed.then((death) => this.#family.fail(death))
      await assertKept(process)
      return { process, target }
    } catch (error) {
      this.#write(page, error instanceof Cancelled ? undefined : error)
      throw error
    } finally {
      unlinkCaller()
    }
  }

  async #superviseDaemon(process: ActorProcess, page: ChildPage): Promise<void> {
    const { death } = await process.exited
    this.#write(page, death)
    if (death !== undefined) throw death
  }

  #gone(id: string, { kind }: ActorExit): void {
    if (kind === 'shutdown') this.#family.ended(id)
  }

  #supervise(): Supervisor | undefined {
    const { strategy } = this.#settings
    if (strategy === 'one-cancels-all') return undefined
    const fail = (error: unknown): void => this.#family.fail(error)
    const settings = { ...this.#settings, strategy }
    const supervisor = new Supervisor({
      actor: this.#runtime.actor.name,
      settings,
      onGiveUp: fail,
      onFailure: fail,
    })
    this.scope.onCancel((reason) => this.#family.adopt(supervisor.close(reason)))
    return supervisor
  }

  #write(page: ChildPage, error: unknown): void {
    if (error === undefined || this.#family.isEcho(error)) page.end('cancelled')
    else page.end('failed', describeDeath(error, page.name))
  }
}

async function drain(stream: RemoteStream<unknown>): Promise<void> {
  for await (const _ of stream);
}
