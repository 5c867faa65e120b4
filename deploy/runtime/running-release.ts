import { mapConcurrently } from '../../node/async/map-concurrently.ts'
import { Cancelled, GreenroomError } from '../../node/errors/errors.ts'
import type { DrainParticipant } from '../../nursery/runtime/drain-participant.ts'
import type { DeploymentStatus, Release } from '../records/deployment.ts'
import { Instance, type Problem } from './instance.ts'
import { runBefore } from '../process/folder-runner.ts'
import type { ReleaseContext } from '../process/release-context.ts'

/** Instances of one release that start at a time. @limit Internal */
const MAX_INSTANCE_BOOTS = 4

/** What a release needs of its deployment. */
interface Owner {
  /** Makes sure that the working copy is there. */
  prepareCode(): Promise<void>
  /** Called at each failed start while all instances are down. */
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
  readonly #instances: readonly Instance[]
  readonly #stopping = new AbortController()
  readonly #participant: DrainParticipant
  readonly #unlink: () => void
  #ranBefore: Promise<void> | undefined
  #retiring: Promise<void> | undefined

  /** It must be retired, unless the root stops first. */
  constructor(context: ReleaseContext, owner: Owner) {
    const { runtime, release } = context
    this.context = context
    this.release = release
    this.#owner = owner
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

  status(): Pick<DeploymentStatus, 'state' | 'actor' | 'ready' | 'restarts' | 'problem' | 'health'> {
    const health = this.#instances.map((instance) => instance.status())
    return {
      state: this.state,
      actor: this.#instances.find(({ state }) => state === 'running')?.id,
      ready: health.filter(({ state }) => state === 'running').length,
      restarts: health.reduce((sum, { restarts }) => sum + restarts, 0),
      problem: this.#currentProblem()?.text,
      health,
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
      if (instance.state !== 'running' || this.#problem !== undefined) throw this.#failure()
      if (this.ownsPort && this.#instances.length > 1)
        throw new GreenroomError('DEPLOY_FAILED', `${whyNotShared(this.release)}, or give --instances 1`)
    })
    const isHealthy = this.status().ready === this.#instances.length
    if (this.state !== 'running' || (this.context.mustStartHealthy && !isHealthy)) throw this.#failure()
  }

  /** Runs before every start of an instance. The script's first part runs once for all, and again only if it failed. */
  async prepare(): Promise<void> {
    await this.#owner.prepareCode()
    const before = this.release.start?.before
    if (before === undefined) return
    this.#ranBefore ??= runBefore(this.context, before, this.#stopping.signal)
    try {
      await this.#ranBefore
    } catch (error) {
      this.#ranBefore = undefined
      throw error
    }
  }

  onFailure(problem: Problem): void {
    this.#problem = problem
    this.onProblem?.(problem.text)
    if (this.#instances.every(({ isDown }) => isDown)) this.#owner.onOutage()
  }

  /** Drains and stops all instances, and waits for their exits. Later calls wait for the first one. */
  retire(why: string): Promise<void> {
    this.#retiring ??= this.#retire(new Cancelled(this.context.runtime.self.name, why))
    return this.#retiring
  }

  async #retire(reason: Cancelled): Promise<void> {
    this.#stopping.abort(reason)
    await Promise.all(this.#instances.map(async (instance) => await instance.retire(reason)))
    this.context.runtime.drain.participants.delete(this.#participant)
    this.#unlink()
  }

  /** The first instance goes alone, because it may have to bind the sockets that the others share. */
  async #startAll(start: (instance: Instance) => Promise<void>): Promise<void> {
    const [first, ...others] = this.#instances
    await start(first!)
    await mapConcurrently(others, MAX_INSTANCE_BOOTS, start)
  }

  async #drainWithRoot(): Promise<void> {
    // No successor comes, so a proxy should be refused at once and try another host.
    this.context.sockets.closeExcept()
    if (this.release.start !== undefined) return await this.retire('its host is stopping')
    // The root goes on to drain and stop its child actors.
    await Promise.all(this.#instances.map(async (instance) => await instance.finishRequests()))
  }

  #cancel(reason: Cancelled): void {
    this.#stopping.abort(reason)
    for (const instance of this.#instances) instance.cancel(reason)
  }

  /** A check that fails now, or else the last failure. */
  #currentProblem(): Problem | undefined {
    const unhealthy = this.#instances.map((instance) => instance.status()).find(({ state }) => state === 'unhealthy')
    return unhealthy?.problem === undefined ? this.#problem : { text: unhealthy.problem }
  }

  #failure(): GreenroomError {
    const stop = this.#stopping.signal.reason as Cancelled | undefined
    const { text, isBootFailure = false } = this.#currentProblem() ?? { text: stop?.why ?? 'it was stopped' }
    return new GreenroomError('DEPLOY_FAILED', isBootFailure ? text : `${this.context.name} did not start: ${text}`)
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
