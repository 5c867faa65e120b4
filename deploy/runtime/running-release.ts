import { setTimeout as delay } from 'node:timers/promises'
import { areaLog } from '../../node/actor/log.ts'
import { mapConcurrently } from '../../node/async/map-concurrently.ts'
import { pollUntil } from '../../node/async/poll-until.ts'
import { Cancelled, describeError, GreenroomError } from '../../node/errors/errors.ts'
import type { DrainParticipant } from '../../nursery/runtime/drain-participant.ts'
import type { DeploymentStatus, Release } from '../records/deployment.ts'
import { Instance, type Problem } from './instance.ts'
import { FirstPart } from '../process/first-part.ts'
import { ownPackage } from './own-package.ts'
import { recordAct } from './record-act.ts'
import { REPLACE_RETRY_MS, scaled } from '../waits.ts'
import type { ReleaseContext } from '../process/release-context.ts'

/** Instances of one release that start at a time. @limit Internal */
const MAX_INSTANCE_BOOTS = 4

/** What a release needs of its deployment. */
interface Owner {
  /** Makes sure that the working copy is there. */
  prepareCode(): Promise<void>
  /** Adds the files of `--assets` to it. Never rejects. */
  keepAssets(): Promise<void>
  /** Called at each failure after which connections should not wait for a restart. */
  onOutage(): void
}

/** The instances of one release on this host. */
export class RunningRelease {
  readonly context: ReleaseContext
  readonly release: Release
  /** Called at every crash, and whenever an instance becomes unhealthy. */
  onProblem: ((problem: string) => void) | undefined
  /** Why an instance last failed. It stays after a restart. */
  #problem: Problem | undefined
  readonly #owner: Owner
  readonly #instances: Instance[]
  /** The successors that start, and the replaced instances that drain. */
  readonly #overlapping = new Set<Instance>()
  /** The indexes at which an instance is being replaced. */
  readonly #replacing = new Set<number>()
  readonly #firstPart: FirstPart
  readonly #stopping = new AbortController()
  readonly #participant: DrainParticipant
  readonly #unlink: () => void
  #assetsKept: Promise<void> | undefined
  #retiring: Promise<void> | undefined

  /** It must be retired, unless the root stops first. */
  constructor(context: ReleaseContext, owner: Owner) {
    const { runtime, release } = context
    this.context = context
    this.release = release
    this.#owner = owner
    this.#firstPart = new FirstPart(context, this.#stopping.signal)
    this.#instances = Array.from({ length: release.settings?.instances ?? 1 }, (_, index) => new Instance(this, index))
    this.#participant = { drainMs: release.drainMs, onBegin: async () => await this.#drainWithRoot() }
    runtime.drain.participants.add(this.#participant)
    this.#unlink = runtime.scope.onCancel((reason) => this.#cancel(reason))
  }

  /** That of its worst instance. An unhealthy one still runs. */
  get state(): 'starting' | 'running' | 'restarting' {
    const states = new Set(this.#instances.map((instance) => instance.status().state))
    if (states.has('restarting')) return 'restarting'
    return states.has('starting') ? 'starting' : 'running'
  }

  /** Whether it binds `--port` without the root, so that no other release can listen beside it. */
  get ownsPort(): boolean {
    const { port } = this.release.settings ?? {}
    return port !== undefined && !this.context.sockets.ports().includes(port)
  }

  /** Whether other instances can start while these still run. */
  canOverlap(next: Release): boolean {
    return !this.ownsPort && [this.release, next].every(({ start }) => start?.isSimple !== false)
  }

  status(): Pick<DeploymentStatus, 'state' | 'actor' | 'ready' | 'restarts' | 'problem' | 'health' | 'boundTo'> {
    const health = this.#instances.map((instance) => instance.status())
    return {
      state: this.state,
      actor: this.#instances.find(({ state }) => state === 'running')?.id,
      ready: health.filter(({ state }) => state === 'running').length,
      restarts: health.reduce((sum, { restarts }) => sum + restarts, 0),
      problem: this.#currentProblem()?.text,
      health,
      boundTo: this.context.sockets.ipOf(this.release.settings?.port),
    }
  }

  hasHealthyInstance(): boolean {
    return this.#instances.some((instance) => instance.status().state === 'running')
  }

  /** Resolves once each instance has passed a new check, has been reported through `onProblem`, or has stopped. */
  async confirmHealth(): Promise<void> {
    await Promise.all(this.#instances.map(async (instance) => await instance.confirmHealth()))
  }

  /** Starts all instances, and keeps trying. Resolves after the first attempts. */
  async startWithRetries(): Promise<void> {
    await this.#startAll(async (instance) => await instance.run(true))
  }

  /** Resolves when all instances run. @throws GreenroomError `DEPLOY_FAILED` at the first that does not */
  async startOnce(): Promise<void> {
    await this.#startAll(async (instance) => {
      await instance.run(false)
      // An earlier instance may have crashed meanwhile.
      if (instance.state !== 'running' || this.#problem !== undefined) throw this.failure()
      if (this.ownsPort && this.#instances.length > 1)
        throw new GreenroomError('DEPLOY_FAILED', `${whyNotShared(this.release)}, or give --instances 1`)
    })
    const isHealthy = this.status().ready === this.#instances.length
    if (this.state !== 'running' || (this.context.mustStartHealthy && !isHealthy)) throw this.failure()
  }

  /** The error for a start that has failed. */
  failure(): GreenroomError {
    const stop = this.#stopping.signal.reason as Cancelled | undefined
    const { text, isBootFailure = false } = this.#currentProblem() ?? { text: stop?.why ?? 'it was stopped' }
    return new GreenroomError('DEPLOY_FAILED', isBootFailure ? text : `${this.context.name} did not start: ${text}`)
  }

  /** Runs before every start of an instance. The assets come last, because a build in the script may clear their folder. */
  async prepare(): Promise<void> {
    await ownPackage.beforeStart()
    await this.#owner.prepareCode()
    await this.#firstPart.runOnce()
    this.#assetsKept ??= this.#owner.keepAssets()
    await this.#assetsKept
  }

  onFailure(problem: Problem): void {
    this.#firstPart.forgetFailure()
    this.#problem = problem
    this.onProblem?.(problem.text)
    const cannotRestart = this.#areAllRestarting() && ownPackage.blocksStarts()
    if (cannotRestart || this.#instances.every(({ isDown }) => isDown)) this.#owner.onOutage()
  }

  onOverMemory(instance: Instance, why: string): void {
    const { index } = instance
    const { name, runtime } = this.context
    if (this.#replacing.has(index) || this.#stopping.signal.aborted || runtime.drain.hasBegun) return
    const reason = `instance ${index} is replaced, because ${why}`
    const mayOverlap = this.canOverlap(this.release) && !this.release.stopFirst
    this.#replacing.add(index)
    const replacing = mayOverlap ? this.#replace(instance, reason) : instance.restartInPlace(reason)
    void replacing
      .catch((error: unknown) =>
        areaLog('deploy').warn(`an instance of ${name} was not replaced: ${describeError(error)}`),
      )
      .finally(() => this.#replacing.delete(index))
  }

  /** Drains and stops all instances, and waits for their exits. Later calls wait for the first one. */
  retire(why: string): Promise<void> {
    this.#retiring ??= this.#retire(new Cancelled(this.context.runtime.self.name, why))
    return this.#retiring
  }

  async #retire(reason: Cancelled): Promise<void> {
    this.#stopping.abort(reason)
    await Promise.all(this.#allInstances().map(async (instance) => await instance.retire(reason)))
    this.context.runtime.drain.participants.delete(this.#participant)
    this.#unlink()
  }

  /** As in a rollout, the old instance serves until its successor is ready, and also if that fails. */
  async #replace(old: Instance, why: string): Promise<void> {
    const { runtime, name, output } = this.context
    const next = new Instance(this, old.index, old.status().restarts + 1)
    output.writeError(why)
    recordAct(runtime, { act: 'restart', subject: { name, id: old.id ?? '' }, why })
    this.onFailure({ text: why })
    this.#overlapping.add(next)
    await next.run(false)

    const hasTakenOver = next.state === 'running'
    const spent = hasTakenOver ? old : next
    this.#overlapping.delete(next)
    this.#overlapping.add(spent)
    if (hasTakenOver) this.#instances[old.index] = next
    await spent.retire(new Cancelled(runtime.self.name, why))
    this.#overlapping.delete(spent)
    if (!hasTakenOver) await this.#pauseWhileRunning(scaled(REPLACE_RETRY_MS))
  }

  async #pauseWhileRunning(ms: number): Promise<void> {
    // Only the release's stop rejects it.
    await delay(ms, undefined, { signal: this.#stopping.signal, ref: false }).catch(() => {})
  }

  #allInstances(): Instance[] {
    return [...this.#instances, ...this.#overlapping]
  }

  /** The first instance goes alone, because it may have to bind the sockets that the others share. */
  async #startAll(start: (instance: Instance) => Promise<void>): Promise<void> {
    const [first, ...others] = this.#instances
    await start(first!)
    await mapConcurrently(others, MAX_INSTANCE_BOOTS, start)
  }

  async #drainWithRoot(): Promise<void> {
    if (this.#holdsConnections()) await this.#awaitRestart()
    // No successor comes, so a proxy should be refused and try another host.
    this.context.sockets.closeExcept()
    if (this.release.start !== undefined) return await this.retire('its host is stopping')
    // The root goes on to drain and stop its child actors.
    await Promise.all(this.#allInstances().map(async (instance) => await instance.finishRequests()))
  }

  #areAllRestarting(): boolean {
    return this.#instances.every(({ state }) => state === 'restarting')
  }

  /** Whether connections may be waiting for a folder's restart. Closing the port would reset them. */
  #holdsConnections(): boolean {
    if (this.release.start === undefined || this.#stopping.signal.aborted) return false
    return this.#areAllRestarting() && this.context.sockets.ports().length > 0 && !ownPackage.blocksStarts()
  }

  /** It gives up at the next failure, and leaves half of the drain time to the requests. */
  async #awaitRestart(): Promise<void> {
    const problem = this.#problem
    const deadline = performance.now() + this.release.drainMs / 2
    await pollUntil(() => !this.#holdsConnections() || this.#problem !== problem || performance.now() > deadline, 50)
  }

  #cancel(reason: Cancelled): void {
    this.#stopping.abort(reason)
    for (const instance of this.#allInstances()) instance.cancel(reason)
  }

  /** A check that fails now, or else the last failure. */
  #currentProblem(): Problem | undefined {
    const unhealthy = this.#instances.map((instance) => instance.status()).find(({ state }) => state === 'unhealthy')
    return unhealthy?.problem === undefined ? this.#problem : { text: unhealthy.problem }
  }
}

/** The cause and the cure for a release whose server has its port to itself. */
export function whyNotShared({ start }: Release): string {
  if (start === undefined)
    return 'its port cannot be shared, because another thread or process listens on it: listen in the actor itself'
  if (process.platform === 'win32') return 'its port cannot be shared on Windows'
  const cure = "run the server as one Node process, as with --command 'node server.js'"
  return `its port cannot be shared, because '${start.script}' leaves the listening to another process: ${cure}`
}
