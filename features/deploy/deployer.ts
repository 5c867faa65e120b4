import type { Operator } from '../../node/actor/actor-events.ts'
import { areaLog } from '../../node/actor/log.ts'
import { truncate } from '../../node/actor/safe-text.ts'
import { mapConcurrently } from '../../node/async/map-concurrently.ts'
import { type ActorRef, GreenroomError, LimitExceeded } from '../../node/errors/errors.ts'
import { type CancelScope, currentScope, outsideScopes, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { requesterOf, showRequester } from '../../nursery/runtime/requester.ts'
import { codeStoreOf } from '../code/code-host.ts'
import type { CodeStore } from '../code/store/code-store.ts'
import { grantsOfActor } from '../grants/lazy-grants.ts'
import {
  type Change,
  type DeploymentStatus,
  type DeployOutcome,
  type Release,
  runsAlike,
  type StoredRecord,
  type Variables,
} from './deployment.ts'
import { DeploymentRecords } from './deployment-records.ts'
import { MAX_PROBLEM_TEXT } from './explain-boot-failure.ts'
import { HostedDeployment } from './hosted-deployment.ts'
import { bringsCode, type DeployedRecord, nextRecord, variablesIn } from './next-record.ts'
import type { RunningRelease } from './running-release.ts'
import { MAX_DEPLOYMENTS, readDeployOrder, readUndeployOrder } from './shapes.ts'

/** Recorded deployments that a root starts at a time. @limit Internal */
// Many boots at once would starve the root.
const MAX_DEPLOYED_BOOTS = 8
/** Failed first deploys whose output a root keeps for `logs`. The oldest goes. @limit Shipping */
const MAX_FAILED_OUTPUTS = 8

const log = areaLog('nursery')

/** Runs the deployments of one root, and applies the orders that change them. */
export class Deployer {
  readonly #runtime: ActorRuntime
  readonly #store: CodeStore
  readonly #records: DeploymentRecords
  // Both are by name.
  readonly #hosted = new Map<string, HostedDeployment>()
  /** The end of the latest change. Each belongs to a call, so the limit on calls bounds them. */
  readonly #changes = new Map<string, Promise<unknown>>()

  constructor(runtime: ActorRuntime) {
    this.#runtime = runtime
    this.#store = codeStoreOf(runtime)!
    this.#records = new DeploymentRecords(this.#store)
    runtime.atEnd(async () => {
      await Promise.all(this.#changes.values())
      for (const hosted of this.#hosted.values()) hosted.close()
    })
  }

  async load(): Promise<void> {
    await this.#records.load()
  }

  /** Starts the recorded deployments in the background. */
  startAll(): void {
    const start = async (name: string): Promise<void> =>
      await this.#inTurn(name, async () => {
        if (!this.#hosted.has(name)) await this.#restore(name)
      })
    void mapConcurrently(this.#records.names(), MAX_DEPLOYED_BOOTS, start)
  }

  list(): DeploymentStatus[] {
    const readable = this.#records.names().map((name): DeploymentStatus => {
      const { secrets: _secrets, ...record } = this.#records.get(name)!
      if (record.current === undefined) return { ...record, state: 'undeployed', restarts: 0 }
      const status = this.#hosted.get(name)?.running?.status() ?? { state: 'starting', restarts: 0 }
      return { ...record, ...status, problem: status.problem && truncate(status.problem, MAX_PROBLEM_TEXT) }
    })
    const bare = { serial: 0, hosts: [], restarts: 0 }
    const unreadable = [...this.#records.unreadable].map(([name, problem]): DeploymentStatus => ({
      ...bare,
      name,
      state: 'unreadable',
      problem,
    }))
    // No table shows a first deploy that has not succeeded, but `logs` needs its name.
    const unrecorded = [...this.#hosted.keys()]
      .filter((name) => this.#records.get(name) === undefined)
      .map((name): DeploymentStatus => ({ ...bare, name, state: 'undeployed' }))
    return [...readable, ...unreadable, ...unrecorded]
  }

  variables(name: string, id: string | undefined): Variables {
    return variablesIn(this.#records.get(name), id)
  }

  async deploy(peer: string, given: unknown, as: unknown): Promise<DeployOutcome> {
    const order = readDeployOrder(given)
    const by = requesterOf(this.#runtime.discovery, peer, as)
    let hasStarted = false
    const notes = await this.#change(order, async (hosted, before, caller) => {
      const record = nextRecord(before, order, { by: by.name, at: Date.now() })
      if (bringsCode(before, record.current)) this.#requireCodeRight(peer)
      const old = before?.current
      if (old !== undefined && runsAlike(old, record.current) && hosted.running?.state === 'running')
        return await this.#records.write({ ...record, current: { ...record.current, by: old.by, at: old.at } })
      await this.#replace(hosted, record, by, caller)
      hasStarted = true
    })
    return { hasStarted, notes }
  }

  async undeploy(peer: string, given: unknown, as: unknown): Promise<string[]> {
    const { action, ...change } = readUndeployOrder(given)
    const { name } = change
    const by = requesterOf(this.#runtime.discovery, peer, as)
    return await this.#change(change, async (hosted, before) => {
      if (action === 'update') {
        if (before !== undefined) await this.#records.write({ ...before, ...change })
        return
      }
      if (action === 'remember') await this.#records.write(change)
      else await this.#records.remove(name)
      if (before?.current !== undefined)
        this.#note('undeployed', subjectOf(name, hosted.running), by, { version: before.current.version })
      await hosted.undeploy(`it was undeployed by ${showRequester(by)}`)
    })
  }

  /**
   * Checks an order and applies it. A change that has begun goes on to a consistent state without its caller.
   *
   * @returns notes for the user
   */
  async #change(
    { name, serial }: Change,
    apply: (hosted: HostedDeployment, before: StoredRecord | undefined, caller: CancelScope) => Promise<void>,
  ): Promise<string[]> {
    const caller = currentScope()
    const changing = this.#inTurn(name, async () => {
      caller.throwIfCancelled()
      this.#refuseWhileLeaving()
      // The operator may have repaired the file, or moved it aside.
      if (this.#records.unreadable.has(name)) {
        await this.#records.read(name)
        await this.#restore(name)
      }
      this.#checkChange(name, serial)
      const hosted = this.#open(name)
      const notes = new Set<string>()
      hosted.notes = notes
      try {
        await apply(hosted, this.#records.get(name), caller)
      } finally {
        await this.#cleanUp(name, hosted)
      }
      if (hosted.running === undefined) this.#close(name)
      return [...notes]
    })
    return await untilCancelled(caller, changing)
  }

  /** @throws GreenroomError `DEPLOYMENT_UNREADABLE`, `DEPLOY_CONFLICT`, or LimitExceeded */
  #checkChange(name: string, serial: number): void {
    const problem = this.#records.unreadable.get(name)
    if (problem !== undefined) throw new GreenroomError('DEPLOYMENT_UNREADABLE', problem)
    const before = this.#records.get(name)
    if (before !== undefined && before.serial >= serial)
      throw new GreenroomError('DEPLOY_CONFLICT', `another command has changed ${name} meanwhile: try again`)
    if (before === undefined && new Set([...this.#records.names(), ...this.#changes.keys()]).size > MAX_DEPLOYMENTS)
      throw new LimitExceeded('MAX_DEPLOYMENTS', `it has ${MAX_DEPLOYMENTS} deployments: undeploy one`)
  }

  /** Runs the changes of one deployment one after the other. */
  #inTurn<T>(name: string, change: () => Promise<T>): Promise<T> {
    const earlier = this.#changes.get(name) ?? Promise.resolve()
    // A deployed actor must not inherit the scope or the trace of the call that started it.
    const changing = outsideScopes(() => this.#runtime.scope.run(async () => await earlier.then(change)))
    const forget = (): void => {
      if (this.#changes.get(name) === ended) this.#changes.delete(name)
    }
    // The caller gets the error. The next change only waits for the end.
    const ended: Promise<unknown> = changing.catch(() => {}).then(forget)
    this.#changes.set(name, ended)
    return changing
  }

  /** Writing the record commits the change. Until then, a hold keeps the new version in the store. */
  async #replace(hosted: HostedDeployment, record: DeployedRecord, by: Operator, caller: CancelScope): Promise<void> {
    const { name, current: release } = record
    const oldRelease = this.#records.get(name)?.current
    const variables = variablesIn(record, release.settings?.variables?.id)
    const commit = async (next: RunningRelease): Promise<void> => {
      this.#refuseWhileLeaving()
      await this.#records.write(record)
      this.#noteDeployed(subjectOf(name, next), by, release, oldRelease)
    }
    const unhold = this.#store.hold(release.version)
    await hosted.replace({ release, variables, caller, commit }).finally(unhold)
  }

  /** Starts the recorded release, and keeps trying. Resolves after the first attempt. */
  async #restore(name: string): Promise<void> {
    const release = this.#records.get(name)?.current
    if (release === undefined) return
    await this.#open(name).restore(release, this.variables(name, release.settings?.variables?.id))
  }

  #open(name: string): HostedDeployment {
    const hosted = this.#hosted.get(name) ?? new HostedDeployment(this.#runtime, this.#store, name)
    this.#hosted.set(name, hosted)
    return hosted
  }

  async #cleanUp(name: string, hosted: HostedDeployment): Promise<void> {
    await hosted.cleanUp(this.#records.get(name))
    hosted.notes = undefined
    const failed = [...this.#hosted].filter(([, { running, notes }]) => running === undefined && notes === undefined)
    for (const [oldest] of failed.slice(0, -MAX_FAILED_OUTPUTS)) this.#close(oldest)
  }

  #close(name: string): void {
    this.#hosted.get(name)?.close()
    this.#hosted.delete(name)
  }

  #requireCodeRight(peer: string): void {
    const denial = grantsOfActor(this.#runtime).check(peer, 'code')
    if (denial !== undefined) throw denial
  }

  #noteDeployed(actor: ActorRef, by: Operator, release: Release, oldRelease: Release | undefined): void {
    const rollback = release.origin === undefined ? undefined : true
    this.#note('deployed', actor, by, { version: release.version, previous: oldRelease?.version, rollback })
  }

  #note(type: 'deployed' | 'undeployed', { name, id }: ActorRef, by: Operator, data: Record<string, unknown>): void {
    log.info(`${showRequester(by)} ${type} ${name}`)
    // Older releases print `what`, but not the subject, of a type that they do not know.
    this.#runtime.history?.record({ type, subject: { name, id }, by, what: name, data })
  }

  #refuseWhileLeaving(): void {
    const { scope, drain } = this.#runtime
    if (scope.cancelled || drain.hasBegun) throw new GreenroomError('DEPLOY_FAILED', 'it is leaving the mesh')
  }
}

/** A deployment in the history. A folder has no peer id. */
function subjectOf(name: string, running: RunningRelease | undefined): ActorRef {
  return { name, id: running?.status().actor ?? '' }
}
