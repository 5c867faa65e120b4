import { areaLog } from '../../node/actor/log.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { BootFailed, Cancelled, describeDeath } from '../../node/errors/errors.ts'
import { LoopTimer } from '../../node/scopes/loop-timer.ts'
import { type ChildRecorder, NurseryRecorder } from '../../nursery/events/report.ts'
import { type ChildExit, type Supervised, Supervisor } from '../../nursery/supervision/supervisor.ts'
import { describeFailure } from './explain-boot-failure.ts'
import type { FailedCheck } from '../health/check-health.ts'
import type { HealthMonitor } from '../health/health-monitor.ts'
import type { InstanceStatus } from '../records/instance-status.ts'
import { FileRunner } from '../process/file-runner.ts'
import { FolderRunner, InstanceFailed } from '../process/folder-runner.ts'
import { PreloadLink } from '../process/preload-link.ts'
import { Readiness } from '../process/readiness.ts'
import type { ReleaseContext } from '../process/release-context.ts'
import type { Runner } from '../process/runner.ts'
import { scaled, UNHEALTHY_DRAIN_MS } from '../waits.ts'

/**
 * The first and the longest delay before a deployed instance is restarted.
 * @limit Internal, with DEPLOYED_BACKOFF_MAX_MS
 */
const DEPLOYED_BACKOFF_MS = 100
const DEPLOYED_BACKOFF_MAX_MS = 30_000
/** Connections wait at least this long for a restart. After that, a failed start closes the port. @limit Internal */
const RESTART_PATIENCE_MS = 5_000

const RESTARTS = {
  strategy: 'one-for-one',
  maxRestarts: Infinity,
  withinMs: DEPLOYED_BACKOFF_MAX_MS,
  backoff: { firstMs: DEPLOYED_BACKOFF_MS, maxMs: DEPLOYED_BACKOFF_MAX_MS },
} as const

/** Why an instance has failed. */
export interface Problem {
  readonly text: string
  /** Whether the text says by itself that an actor did not start. */
  readonly isBootFailure?: boolean
}

/** What an instance needs of its release. */
interface Owner {
  readonly context: ReleaseContext
  /** Runs before every start. */
  prepare(): Promise<void>
  onFailure(problem: Problem): void
  onProblem: ((problem: string) => void) | undefined
  hasHealthyInstance(): boolean
  /** Called again and again while a running instance uses more than `--memory`. */
  onOverMemory(instance: Instance, why: string): void
}

/** One process of a release, under a supervisor of its own. It ends with the root, and never fails it. */
export class Instance implements Supervised {
  readonly name: string
  readonly restart = 'permanent'
  readonly recorder: ChildRecorder
  state: 'starting' | 'running' | 'restarting' | 'stopping' = 'starting'
  readonly #owner: Owner
  readonly index: number
  readonly #restartsBefore: number
  readonly #context: ReleaseContext
  readonly #nursery: NurseryRecorder
  readonly #runner: Runner
  readonly #supervisor: Supervisor
  /** Set from the start of a process to its end. */
  #link: PreloadLink | undefined
  /** The latest start. */
  #attempt: { readonly abort: AbortController; readonly done: Promise<unknown> } | undefined
  /** Set at the first start, with `--health`. */
  #monitor: HealthMonitor | undefined
  /** Reports the end of the running process. A planned restart takes it, to give the real reason. */
  #onExit: ((exit: ChildExit) => void) | undefined
  /** How long its latest healthy start took. */
  #warmUpMs = Infinity
  #lastRanAt = -Infinity
  #retriesFirstStart = false
  /** Whether a process is there that has yet to become ready. */
  #isWarmingUp = false
  #endedFor: Cancelled | undefined
  #ended: Promise<unknown> | undefined
  #retiring: Promise<void> | undefined

  /** @param index from 0 @param restartsBefore those of the instance that it replaces, with that replacement */
  constructor(owner: Owner, index: number, restartsBefore = 0) {
    const { context } = owner
    const { runtime, name, release, filter } = context
    const isFile = release.start === undefined
    this.name = name
    this.#owner = owner
    this.index = index
    this.#restartsBefore = restartsBefore
    this.#context = context
    this.#nursery = new NurseryRecorder(runtime.self.name, (fact) => runtime.events.emit(fact))
    this.recorder = this.#nursery.open(isFile ? 'actor' : 'task', name)
    const onOverMemory = (why: string): void => this.#onOverMemory(why)
    this.#runner = new (isFile ? FileRunner : FolderRunner)(context, { index, recorder: this.recorder, onOverMemory })
    this.#supervisor = new Supervisor({
      actor: runtime.self.name,
      settings: RESTARTS,
      onFailure: (error) =>
        areaLog('deploy').warn(`${name} failed while it stopped: ${filter(describeDeath(error, name))}`),
    })
  }

  /** The peer id of its latest process, if that is an actor. */
  get id(): string | undefined {
    return this.#runner.id
  }

  /** Whether it has not run for so long that connections should not wait for it. */
  get isDown(): boolean {
    return this.#link?.isServing !== true && performance.now() - this.#lastRanAt > RESTART_PATIENCE_MS
  }

  status(): InstanceStatus {
    const problem = this.#monitor?.problem
    const restarts = this.#restartsBefore + this.recorder.restartCount
    // A command refuses a status with a state that it does not know.
    if (this.state === 'stopping') return { state: 'restarting', restarts, problem }
    return { state: this.state === 'running' && problem !== undefined ? 'unhealthy' : this.state, restarts, problem }
  }

  async confirmHealth(): Promise<void> {
    await this.#monitor?.confirm()
  }

  /**
   * Resolves after the first start, whose outcome `state` shows. Call it once.
   *
   * @param retries whether a failure of that start is retried like any later one
   */
  async run(retries: boolean): Promise<void> {
    if (this.#endedFor !== undefined) return
    const { runtime } = this.#context
    this.#retriesFirstStart = retries
    // The owner has been told of a failure.
    const adding = this.#supervisor.add(this).catch(() => undefined)
    const live = { scope: runtime.scope, recorder: this.#nursery, graceMs: this.#runner.graceMs }
    this.#ended = runtime.track(live, async () => await (await adding)?.done)
    await adding
  }

  /** Stops it without a drain. */
  cancel(reason: Cancelled): void {
    this.#endedFor ??= reason
    this.#monitor?.stop()
    void this.#supervisor.close(reason)
  }

  /** Stops accepting connections, and waits for the requests in flight. */
  async finishRequests(): Promise<void> {
    await this.#link?.finishRequests()
  }

  /** Lets it finish its requests, then its calls, which those may need, and then its other work. Then stops it, and waits for its exit. */
  retire(reason: Cancelled): Promise<void> {
    this.#retiring ??= this.#retire(reason)
    return this.#retiring
  }

  async #retire(reason: Cancelled): Promise<void> {
    this.#endedFor ??= reason
    const wasRunning = this.state === 'running'
    this.state = 'stopping'
    if (this.#link?.isServing === true) await this.finishRequests()
    if (wasRunning) await this.#finishCallsAndWork(reason.why)
    this.cancel(reason)
    await this.#ended
  }

  /** Drains the running process as `retire` does, and then starts another. */
  async restartInPlace(reason: string): Promise<void> {
    await this.#restart(reason, async () => {
      await this.finishRequests()
      await this.#finishCallsAndWork(reason)
    })
  }

  async start(onExit: (exit: ChildExit) => void): Promise<void> {
    const exited = (exit: ChildExit): void => {
      this.#markRestarting()
      this.#link = undefined
      // A crash during the last drain needs no restart.
      if (this.#endedFor !== undefined) return
      if (exit.error !== undefined && exit.planned === undefined) this.#report(exit.error)
      onExit(exit)
    }
    const abort = new AbortController()
    const done = this.#startOrCleanUp(abort, exited)
    this.#attempt = { abort, done }
    const failure = await done
    if (failure === undefined) return
    if (this.#retriesFirstStart || this.state !== 'starting') return exited(failure)
    const error = failure.error ?? new InstanceFailed('it was stopped before it was ready', '')
    if (this.#endedFor === undefined) this.#report(error)
    throw error
  }

  async stop(reason: Cancelled): Promise<void> {
    this.#attempt?.abort.abort(reason)
    try {
      if (this.#link !== undefined) await this.#runner.stop(reason)
    } finally {
      await this.#attempt?.done
    }
  }

  finished({ kind, error }: ChildExit): void {
    if (kind !== 'abnormal' || error instanceof Cancelled) this.recorder.end('cancelled')
    else this.recorder.end('failed', this.#context.filter(describeDeath(error, this.name)))
  }

  async #finishCallsAndWork(why: string): Promise<void> {
    await this.#runner.finishCalls(why)
    await this.#runner.finishWork()
  }

  /** A process that needs too much to start has nothing to finish. One that drains may do so. */
  #onOverMemory(why: string): void {
    if (this.#isWarmingUp) this.#runner.kill(why)
    else if (this.state === 'running') this.#owner.onOverMemory(this, why)
  }

  #markRestarting(): void {
    if (this.state === 'running') this.#lastRanAt = performance.now()
    if (this.state !== 'stopping') this.state = 'restarting'
    this.#monitor?.stop()
  }

  /** Returns how the process ended, unless it became ready. Only a later exit goes to `onExit`. */
  async #startOrCleanUp(abort: AbortController, onExit: (exit: ChildExit) => void): Promise<ChildExit | undefined> {
    let earlyExit: ChildExit | undefined
    let isReady = false
    const link = new PreloadLink(this.#context)
    const readiness = new Readiness(this.#context, link, abort.signal)
    this.#isWarmingUp = true
    try {
      await this.#startProcess(link, readiness, (exit) => {
        if (isReady) return this.#onExit?.(exit)
        earlyExit = exit
        abort.abort()
      })
      await this.#untilReady(readiness, abort)
      abort.signal.throwIfAborted()
      isReady = true
      this.state = 'running'
      this.#onExit = onExit
      if (link.isServing) this.#monitor?.watch(link, readiness.unhealthy)
      return undefined
    } catch (thrown) {
      const error: unknown = abort.signal.aborted ? abort.signal.reason : thrown
      const reason = new Cancelled(this.#context.runtime.self.name, 'its start has failed')
      // A stop repeats the process's own error, and the first one is reported.
      await this.#runner.stop(reason).catch(() => {})
      this.#link = undefined
      return earlyExit ?? { kind: 'abnormal', error }
    } finally {
      this.#isWarmingUp = false
    }
  }

  async #startProcess(link: PreloadLink, readiness: Readiness, onExit: (exit: ChildExit) => void): Promise<void> {
    if (this.#context.release.settings?.health !== undefined) this.#monitor ??= await this.#newMonitor()
    await this.#owner.prepare()
    await readiness.checkPort()
    if (this.#endedFor !== undefined) throw this.#endedFor
    this.#link = link
    await this.#runner.start(link, onExit)
  }

  async #untilReady(readiness: Readiness, abort: AbortController): Promise<void> {
    const { startMs, release } = this.#context
    // Clients wait for a restart. And once the first instance has stayed up, a health check is enough for the others.
    const isProven = this.state !== 'starting' || (this.index > 0 && release.settings?.health !== undefined)
    const timer = new LoopTimer(startMs, () => {
      const why = `it was not ready within the ${startMs} ms of --start-timeout: ${readiness.lack}`
      abort.abort(new InstanceFailed(why, this.#runner.lastOutput()))
    })
    const waiver = this.#waiveHealthLater(readiness)
    const beganAt = performance.now()
    try {
      await readiness.wait(isProven)
      if (readiness.unhealthy === undefined) this.#warmUpMs = performance.now() - beganAt
    } finally {
      timer.stop()
      waiver?.stop()
    }
  }

  /** While a database is down, an unhealthy instance is better than none. */
  #waiveHealthLater(readiness: Readiness): LoopTimer | undefined {
    const insists = this.state === 'starting' && this.#context.mustStartHealthy
    if (this.#monitor === undefined || insists) return undefined
    const ms = Math.min(this.#warmUpMs + RESTART_PATIENCE_MS, this.#context.startMs / 2)
    const keepWaiting = (): boolean => this.#owner.hasHealthyInstance()
    return new LoopTimer(ms, () => readiness.waiveHealth(), keepWaiting)
  }

  async #newMonitor(): Promise<HealthMonitor> {
    const { HealthMonitor } = await import('../health/health-monitor.ts')
    return new HealthMonitor(this.#context, {
      index: this.index,
      isPaused: () => this.#runner.isPaused,
      hasHealthySibling: () => this.#owner.hasHealthyInstance(),
      onUnhealthy: (problem) => this.#owner.onProblem?.(problem),
      restart: (failure) => void this.#restartUnhealthy(failure),
    })
  }

  async #restartUnhealthy({ symptom, why }: FailedCheck): Promise<void> {
    const reason = this.#context.filter(`instance ${this.index} was restarted, because ${why}`)
    await this.#restart(reason, async () => {
      if (symptom === 'blocked') this.#runner.kill(reason)
      else await this.#drainBriefly(reason)
    })
  }

  async #restart(reason: string, drain: () => Promise<void>): Promise<void> {
    const onExit = this.#onExit!
    this.#onExit = undefined
    this.#markRestarting()
    await drain()
    // The stop repeats a kill or a crash, and the reason is the cause to report.
    await this.#runner.stop(new Cancelled(this.#context.runtime.self.name, reason)).catch(() => {})
    // The drain must not use up the time for which connections wait.
    this.#lastRanAt = performance.now()
    onExit({ kind: 'abnormal', error: new InstanceFailed(reason, '') })
  }

  async #drainBriefly(why: string): Promise<void> {
    await waitAtMost(scaled(UNHEALTHY_DRAIN_MS), this.finishRequests())
    await waitAtMost(scaled(UNHEALTHY_DRAIN_MS), this.#runner.finishCalls(why))
  }

  /** Keeps a failure for `deploy`, `deployments` and `logs`. */
  #report(error: unknown): void {
    const { name, release, filter, output } = this.#context
    const isOwn = error instanceof InstanceFailed
    const reason = filter(isOwn ? error.message : describeFailure(error, name, release.project))
    this.#owner.onFailure({ text: isOwn ? reason + error.output : reason, isBootFailure: error instanceof BootFailed })
    output.writeError(reason)
  }
}
