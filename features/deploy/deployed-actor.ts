import { join } from 'node:path'
import { areaLog } from '../../node/actor/log.ts'
import { Cancelled, describeDeath } from '../../node/errors/errors.ts'
import { type ChildRecorder, NurseryRecorder } from '../../nursery/events/report.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { KeptOutput } from '../../nursery/runtime/kept-output.ts'
import { SupervisedActor } from '../../nursery/supervision/supervised-actor.ts'
import { type ChildExit, type Supervised, Supervisor } from '../../nursery/supervision/supervisor.ts'
import type { Shipped } from '../code/shipped.ts'
import type { CodeStore } from '../code/store/code-store.ts'
import { treeFolder } from '../code/store/layout.ts'
import { specOf } from './deployed-spec.ts'
import type { Release } from './deployment.ts'

/** The first and the longest delay before a deployed actor is restarted. @limit Shipping, with DEPLOYED_BACKOFF_MAX_MS */
const DEPLOYED_BACKOFF_MS = 100
const DEPLOYED_BACKOFF_MAX_MS = 30_000
/** A deployed actor's import may take this long, and so may a main function block it at first. @limit Shipping */
const DEPLOYED_START_MS = 60_000

const RESTARTS = {
  strategy: 'one-for-one',
  maxRestarts: Infinity,
  withinMs: DEPLOYED_BACKOFF_MAX_MS,
  backoff: { firstMs: DEPLOYED_BACKOFF_MS, maxMs: DEPLOYED_BACKOFF_MAX_MS },
} as const

/** One release of a deployment, under a supervisor of its own. It ends with the root, and never fails it. */
export class DeployedActor implements Supervised {
  readonly name: string
  readonly restart = 'permanent'
  readonly recorder: ChildRecorder
  state: 'starting' | 'running' | 'restarting' = 'starting'
  /** Why it last failed. It stays after a restart. */
  problem: string | undefined
  readonly #runtime: ActorRuntime
  readonly #output: KeptOutput
  readonly #checkTree: () => Promise<void>
  readonly #nursery: NurseryRecorder
  readonly #actor: SupervisedActor
  readonly #supervisor: Supervisor
  #retriesFirstStart = false
  #isChecking = false
  #endedFor: Cancelled | undefined
  #ended: Promise<unknown> | undefined

  constructor(runtime: ActorRuntime, store: CodeStore, name: string, release: Release, output: KeptOutput) {
    this.name = name
    this.#runtime = runtime
    this.#output = output
    this.#checkTree = async () => await store.check(release.version)
    this.#nursery = new NurseryRecorder(runtime.self.name, (fact) => runtime.events.emit(fact))
    this.recorder = this.#nursery.open('actor', name)
    const { version, entry, project, sentWith } = release
    const shipped: Shipped = { version, store: store.folder, project, sentWith }
    const own = specOf(name, release, join(treeFolder(store.folder, version), entry), DEPLOYED_START_MS)
    const spec = { ...own, settings: { ...own.settings, shipped }, onOutput: output.write }
    this.#actor = new SupervisedActor(runtime, spec, 'permanent', this.recorder, () => {})
    this.#supervisor = new Supervisor({
      actor: runtime.self.name,
      settings: RESTARTS,
      onFailure: (error) => areaLog('nursery').warn(`${name} failed while it stopped: ${describeDeath(error, name)}`),
    })
  }

  /** The peer id of its latest process. */
  get id(): string {
    return this.#actor.id
  }

  /**
   * Resolves after the first start. Call it once.
   *
   * @param retries whether a failure of that start is retried like any later one, instead of being thrown
   */
  async run(retries: boolean): Promise<void> {
    const { scope } = this.#runtime
    this.#retriesFirstStart = retries
    const adding = this.#supervisor.add(this)
    const unlink = scope.onCancel((reason) => this.cancel(reason))
    const done = adding.then(
      async (added) => await added.done,
      () => {},
    )
    this.#ended = this.#runtime.track({ scope, recorder: this.#nursery }, async () => await done).then(unlink)
    await adding
  }

  /** Stops it without a drain. */
  cancel(reason: Cancelled): void {
    this.#endedFor ??= reason
    void this.#supervisor.close(reason)
  }

  /** Lets it finish its calls, stops it, and waits for its exit. */
  async retire(why: string): Promise<void> {
    this.#endedFor ??= new Cancelled(this.#runtime.self.name, why)
    const reason = this.#endedFor
    const wasRunning = this.state === 'running'
    this.state = 'restarting'
    if (wasRunning) await this.#actor.drain()
    this.cancel(reason)
    await this.#ended
  }

  async start(onExit: (exit: ChildExit) => void): Promise<void> {
    let hasExited = false
    const exited = (exit: ChildExit): void => {
      hasExited = true
      this.state = 'restarting'
      if (exit.error !== undefined) this.problem = describeDeath(exit.error, this.name)
      // A crash during the last drain needs no restart.
      if (this.#endedFor === undefined) onExit(exit)
    }
    try {
      // A process of this user can write to the store, so the tree is checked before every start.
      this.#isChecking = true
      await this.#checkTree().finally(() => {
        this.#isChecking = false
      })
      if (this.#endedFor !== undefined) throw this.#endedFor
      await this.#actor.start(exited)
      if (!hasExited) this.state = 'running'
    } catch (error) {
      if (this.#endedFor === undefined) this.#output.writeError(describeDeath(error, this.name))
      if (!this.#retriesFirstStart && this.state === 'starting') throw error
      exited({ kind: 'abnormal', error })
    }
  }

  async stop(reason: Cancelled): Promise<void> {
    if (!this.#isChecking) await this.#actor.stop(reason)
  }

  finished(exit: ChildExit): void {
    this.#actor.finished(exit)
  }
}
