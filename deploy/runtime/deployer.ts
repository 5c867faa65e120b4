import { truncate } from '../../node/actor/safe-text.ts'
import { type ActorRef, GreenroomError, LimitExceeded } from '../../node/errors/errors.ts'
import { type CancelScope, currentScope, outsideScopes, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { codeStoreOf } from '../../features/code/code-host.ts'
import type { CodeStore } from '../../features/code/cache/code-store.ts'
import { type DeploymentStatus, runsAlike, type Variables } from '../records/deployment.ts'
import { DeploymentRecords } from '../records/deployment-records.ts'
import { leavingError } from '../records/leaving.ts'
import { MAX_PROBLEM_TEXT } from './explain-boot-failure.ts'
import { HostedDeployment, type Replacement } from './hosted-deployment.ts'
import { KeyedQueue } from '../records/keyed-queue.ts'
import { variablesIn } from '../policy/next-record.ts'
import { changesOf } from '../policy/plan.ts'
import type { ReleaseContext } from '../process/release-context.ts'
import { type CopyUser, ReleaseFiles } from './release-files.ts'
import type { RunningRelease } from './running-release.ts'
import { MAX_DEPLOYMENTS } from '../records/shapes.ts'

/** Failed first deploys whose output a root keeps for `logs`. The oldest goes. @limit Internal */
const MAX_FAILED_OUTPUTS = 8

/** A release that is to run. */
interface Takeover extends Omit<Replacement, 'recorded' | 'commit'> {
  /** Writes the record. @param hasStarted false if the same release ran already */
  readonly commit: (running: RunningRelease, hasStarted: boolean) => Promise<void>
  /** Whether new instances start even if the same release runs. */
  readonly isRestart?: boolean
}

/** Starts and stops the deployments of one root. Commands and the root's own keeper decide which. */
export class Deployer {
  readonly runtime: ActorRuntime
  readonly store: CodeStore
  readonly records: DeploymentRecords
  /** By name. */
  readonly #hosted = new Map<string, HostedDeployment>()
  /** Each belongs to a call or to a deployment's keeper, which bounds them. */
  readonly #changes = new KeyedQueue()

  constructor(runtime: ActorRuntime) {
    this.runtime = runtime
    this.store = codeStoreOf(runtime)!
    this.records = new DeploymentRecords(this.store)
    runtime.atEnd(async () => {
      await this.#changes.untilIdle()
      await this.records.untilWritten()
      for (const hosted of this.#hosted.values()) hosted.close()
    })
  }

  get isLeaving(): boolean {
    return this.runtime.scope.cancelled || this.runtime.drain.hasBegun
  }

  /** No table shows a first deploy that has failed, but `logs` needs its name. */
  names(): string[] {
    return [...new Set([...this.records.names(), ...this.records.unreadable.keys(), ...this.#hosted.keys()])]
  }

  status(name: string): DeploymentStatus {
    const { secrets: _secrets, ...stored } = this.records.getOrEmpty(name)
    const serial = Math.max(stored.serial, ...changesOf(stored.plan).map((change) => change.serial))
    const record = { ...stored, serial, restarts: 0 }
    const problem = this.records.unreadable.get(name)
    if (problem !== undefined) return { ...record, state: 'unreadable', problem }
    if (record.current === undefined) return { ...record, state: 'undeployed' }
    const status = this.running(name)?.status()
    if (status === undefined) return { ...record, state: 'starting' }
    return { ...record, ...status, problem: status.problem && truncate(status.problem, MAX_PROBLEM_TEXT) }
  }

  variables(name: string, id: string | undefined): Variables {
    return variablesIn(this.records.get(name), id)
  }

  running(name: string): RunningRelease | undefined {
    return this.#hosted.get(name)?.running
  }

  /** @throws GreenroomError `DEPLOY_CONFLICT` if the deployment is not here, or has not begun to start */
  requireRunning(name: string): RunningRelease {
    this.#refuseWhileLeaving()
    const running = this.running(name)
    if (running !== undefined && this.records.get(name)?.current !== undefined) return running
    throw new GreenroomError('DEPLOY_CONFLICT', `it does not run ${name} now: 'greenroom deployments' shows its state`)
  }

  /** Keeps the files of a running release until their user has ended, also if another release takes over. */
  keepCopyFor({ name, release }: ReleaseContext, user: CopyUser): void {
    const hosted = this.#open(name)
    void hosted.files.keepFor(release, user).then(async () => {
      const isReplaced = hosted.running !== undefined && hosted.running.release.id !== release.id
      if (isReplaced && !this.isLeaving) await this.#inTurn(name, async () => await hosted.cleanUp())
    })
  }

  /** A deployment in the history. A folder has no peer id. */
  subject(name: string, running = this.running(name)): ActorRef {
    return { name, id: running?.status().actor ?? '' }
  }

  /** Starts the recorded release, unless one runs, and keeps trying. Resolves after the first attempt. */
  async restore(name: string): Promise<void> {
    await this.#inTurn(name, async () => await this.#restore(name))
  }

  /**
   * Runs a change when the deployment's earlier ones have ended. Once begun, it goes on to a consistent state without its
   * caller. Only a change may call {@link run} and {@link stop}.
   *
   * @returns notes for the user
   */
  async change(name: string, apply: (caller: CancelScope) => Promise<void>): Promise<string[]> {
    const caller = currentScope()
    const changing = this.#inTurn(name, async () => {
      caller.throwIfCancelled()
      this.#refuseWhileLeaving()
      await this.#requireReadable(name)
      const hosted = this.#open(name)
      const notes = hosted.beginChange()
      try {
        await apply(caller)
      } finally {
        await this.#cleanUp(hosted)
      }
      return [...notes]
    })
    return await untilCancelled(caller, changing)
  }

  /** Writing the record commits the change. Until then, a hold keeps the new version in the store. */
  async run(name: string, takeover: Takeover): Promise<void> {
    const hosted = this.#open(name)
    const recorded = this.records.get(name)?.current
    if (recorded === undefined) this.#requireRoom()
    else if (takeover.isRestart !== true && runsAlike(recorded, takeover.release) && isSound(hosted.running))
      return await takeover.commit(hosted.running!, false)
    const commit = async (next: RunningRelease): Promise<void> => {
      this.#refuseWhileLeaving()
      await takeover.commit(next, true)
    }
    const unhold = this.store.hold(takeover.release.version)
    try {
      await hosted.replace({ ...takeover, recorded, commit })
    } catch (error) {
      throw this.#withPortClash(error, name, takeover.release.settings?.port)
    } finally {
      unhold()
    }
  }

  /** Drains a deployment whose record has no current release any longer. */
  async stop(name: string, why: string, output: 'keep output' | 'drop output'): Promise<void> {
    await this.#open(name).undeploy(why)
    if (output === 'drop output') this.#close(name)
  }

  #inTurn<T>(name: string, change: () => Promise<T>): Promise<T> {
    // A deployed actor must not inherit the scope or the trace of the call that started it.
    return outsideScopes(() => this.runtime.scope.run(async () => await this.#changes.run(name, change)))
  }

  /** The operator may have repaired the file, or moved it aside. */
  async #requireReadable(name: string): Promise<void> {
    if (!this.records.unreadable.has(name)) return
    await this.records.read(name)
    this.records.requireReadable(name)
    await this.#restore(name)
  }

  /** Express hands EADDRINUSE to a callback that few programs read. */
  #withPortClash(error: unknown, name: string, port: number | undefined): unknown {
    if (port === undefined || !(error instanceof GreenroomError) || error.code !== 'DEPLOY_FAILED') return error
    const other = this.names().find((one) => one !== name && this.records.get(one)?.current?.settings?.port === port)
    if (other === undefined) return error
    return new GreenroomError(
      'DEPLOY_FAILED',
      `${error.message}\nthe deployment ${other} has port ${port} on this host: give another --port`,
    )
  }

  #requireRoom(): void {
    const isTaken = (name: string): boolean =>
      this.records.get(name)?.current !== undefined || this.#hosted.get(name)?.state === 'changing'
    if (this.names().filter(isTaken).length > MAX_DEPLOYMENTS)
      throw new LimitExceeded('MAX_DEPLOYMENTS', `it has ${MAX_DEPLOYMENTS} deployments: undeploy one`)
  }

  async #restore(name: string): Promise<void> {
    const release = this.records.get(name)?.current
    if (release === undefined || this.running(name) !== undefined) return
    await this.#open(name).restore(release, this.variables(name, release.settings?.variables?.id))
  }

  #open(name: string): HostedDeployment {
    return this.#hosted.getOrInsertComputed(name, () => {
      const files = new ReleaseFiles(this.store, name, () => this.records.get(name))
      return new HostedDeployment(this.runtime, name, files)
    })
  }

  async #cleanUp(hosted: HostedDeployment): Promise<void> {
    await hosted.cleanUp()
    hosted.endChange()
    const failed = [...this.#hosted].filter(([, { running, state }]) => running === undefined && state === 'idle')
    for (const [oldest] of failed.slice(0, -MAX_FAILED_OUTPUTS)) this.#close(oldest)
  }

  #close(name: string): void {
    this.#hosted.get(name)?.close()
    this.#hosted.delete(name)
  }

  #refuseWhileLeaving(): void {
    if (this.isLeaving) throw leavingError()
  }
}

function isSound(running: RunningRelease | undefined): boolean {
  return running?.status().health?.every(({ state }) => state === 'running') === true
}
