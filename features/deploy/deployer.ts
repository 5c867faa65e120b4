import type { Operator } from '../../node/actor/actor-events.ts'
import { areaLog } from '../../node/actor/log.ts'
import { truncate } from '../../node/actor/safe-text.ts'
import { mapConcurrently } from '../../node/async/map-concurrently.ts'
import { type ActorRef, BootFailed, GreenroomError, LimitExceeded } from '../../node/errors/errors.ts'
import { type CancelScope, currentScope, outsideScopes, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { KeptOutput } from '../../nursery/runtime/kept-output.ts'
import { requesterOf, showRequester } from '../../nursery/runtime/requester.ts'
import { codeStoreOf } from '../code/code-host.ts'
import { shortVersion } from '../code/format/manifest.ts'
import type { CodeStore } from '../code/store/code-store.ts'
import { DeployedActor } from './deployed-actor.ts'
import {
  type Change,
  type DeploymentRecord,
  type DeploymentStatus,
  previousAfter,
  type Release,
  runsAlike,
} from './deployment.ts'
import { DeploymentRecords } from './deployment-records.ts'
import { explainBootFailure, MAX_PROBLEM_TEXT } from './explain-boot-failure.ts'
import { MAX_DEPLOYMENTS, readDeployOrder, readUndeployOrder } from './shapes.ts'

/** Recorded deployments that a root starts at a time. @limit Internal */
// Many boots at once would starve the root.
const MAX_DEPLOYED_BOOTS = 8

const log = areaLog('nursery')

/** Runs the deployments of one root, and applies the orders that change them. */
export class Deployer {
  readonly #runtime: ActorRuntime
  readonly #store: CodeStore
  readonly #records: DeploymentRecords
  // All of these are by name.
  readonly #actors = new Map<string, DeployedActor>()
  readonly #outputs = new Map<string, KeptOutput>()
  /** The end of the latest change. Each belongs to a call, so the limit on calls bounds them. */
  readonly #changes = new Map<string, Promise<unknown>>()

  constructor(runtime: ActorRuntime) {
    this.#runtime = runtime
    this.#store = codeStoreOf(runtime)!
    this.#records = new DeploymentRecords(this.#store)
    runtime.atEnd(async () => await Promise.all(this.#changes.values()))
  }

  async load(): Promise<void> {
    await this.#records.load()
  }

  /** Starts the recorded deployments in the background. */
  startAll(): void {
    const start = async (name: string): Promise<void> =>
      await this.#inTurn(name, async () => {
        if (!this.#actors.has(name)) await this.#restore(name)
      })
    void mapConcurrently(this.#records.names(), MAX_DEPLOYED_BOOTS, start)
  }

  list(): DeploymentStatus[] {
    const readable = this.#records.names().map((name): DeploymentStatus => {
      const record = this.#records.get(name)!
      if (record.current === undefined) return { ...record, state: 'undeployed', restarts: 0 }
      const { state = 'starting', id, problem, recorder } = this.#actors.get(name) ?? {}
      const actor = state === 'running' ? id : undefined
      const restarts = recorder?.restartCount ?? 0
      return { ...record, state, actor, restarts, problem: problem && truncate(problem, MAX_PROBLEM_TEXT) }
    })
    const unknown = { serial: 0, hosts: [], state: 'unreadable', restarts: 0 } as const
    return [...readable, ...[...this.#records.unreadable].map(([name, problem]) => ({ ...unknown, name, problem }))]
  }

  async deploy(peer: string, given: unknown, as: unknown): Promise<boolean> {
    const { release: ordered, ...change } = readDeployOrder(given)
    const { name } = change
    const by = requesterOf(this.#runtime.discovery, peer, as)
    return await this.#change(change, async (before, caller) => {
      const release: Release = { ...ordered, by: by.name, at: Date.now() }
      const isSame = before?.current !== undefined && runsAlike(before.current, release)
      const record = { ...change, current: release, previous: previousAfter(before, release) }
      if (isSame && this.#actors.get(name)?.state === 'running') {
        await this.#records.write({ ...record, current: { ...release, by: before.current.by, at: before.current.at } })
        return false
      }
      await this.#replace(record, by, caller)
      return true
    })
  }

  async undeploy(peer: string, given: unknown, as: unknown): Promise<void> {
    const { action, ...change } = readUndeployOrder(given)
    const { name } = change
    const by = requesterOf(this.#runtime.discovery, peer, as)
    await this.#change(change, async (before) => {
      if (action === 'update') {
        if (before !== undefined) await this.#records.write({ ...before, ...change })
        return
      }
      if (action === 'remember') await this.#records.write(change)
      else await this.#records.remove(name)
      const actor = this.#actors.get(name)
      this.#actors.delete(name)
      if (before?.current !== undefined)
        this.#note('undeployed', actor ?? { name, id: '' }, by, { version: before.current.version })
      await actor?.retire(`it was undeployed by ${showRequester(by)}`)
    })
  }

  /** Checks an order and applies it. A change that has begun goes on to a consistent state without its caller. */
  async #change<T>(
    { name, serial }: Change,
    apply: (before: DeploymentRecord | undefined, caller: CancelScope) => Promise<T>,
  ): Promise<T> {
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
      try {
        return await apply(this.#records.get(name), caller)
      } finally {
        this.#closeUnusedOutput(name)
      }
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

  /** Replaces a deployment's actor. Writing the record commits the change: after an earlier failure, the old release runs. */
  async #replace(
    record: DeploymentRecord & { readonly current: Release },
    by: Operator,
    caller: CancelScope,
  ): Promise<void> {
    const { name, current: release } = record
    const oldRelease = this.#records.get(name)?.current
    const old = this.#actors.get(name)
    const why = `it is replaced by version ${shortVersion(release.version)}`

    const unhold = await this.#prepareCode(release)
    const next = this.#newActor(name, release)
    try {
      if (release.stopFirst) await old?.retire(why)
      await this.#startOnce(next, caller)
      await this.#records.write(record)
    } catch (error) {
      await this.#revert(next, release)
      throw error instanceof BootFailed ? explainBootFailure(error, release, old?.state === 'running') : error
    } finally {
      unhold()
    }

    this.#actors.set(name, next)
    this.#noteDeployed(next, by, release, oldRelease)
    await old?.retire(why)
  }

  /** Makes sure that a release's code is intact and on the disk. It stays in the store until the result is called. */
  async #prepareCode({ version }: Release): Promise<() => void> {
    await this.#store.check(version)
    await this.#store.flush(version)
    return this.#store.hold(version)
  }

  /** Starts an actor without retries. The caller can cancel it until it is ready. Throws unless it runs afterwards. */
  async #startOnce(actor: DeployedActor, caller: CancelScope): Promise<void> {
    caller.throwIfCancelled()
    const starting = actor.run(false)
    const unlink = caller.onCancel((reason) => actor.cancel(reason))
    await starting.finally(unlink)
    this.#refuseWhileLeaving()
    if (actor.state !== 'running') throw new BootFailed(actor.name, actor.problem ?? 'it has ended')
  }

  /** Stops the actor of a failed release, and starts the recorded one again if it was stopped first. */
  async #revert(failed: DeployedActor, { stopFirst }: Release): Promise<void> {
    await failed.retire('its deployment has failed')
    if (stopFirst) await this.#restore(failed.name)
  }

  /** Starts the recorded release, and keeps trying. Resolves after the first attempt. */
  async #restore(name: string): Promise<void> {
    const release = this.#records.get(name)?.current
    if (release === undefined || this.#runtime.scope.cancelled) return
    const actor = this.#newActor(name, release)
    this.#actors.set(name, actor)
    await actor.run(true)
  }

  #newActor(name: string, release: Release): DeployedActor {
    const output = this.#outputs.get(name) ?? new KeptOutput(this.#runtime, name, this.#runtime.self.id, 'always')
    this.#outputs.set(name, output)
    return new DeployedActor(this.#runtime, this.#store, name, release, output)
  }

  #closeUnusedOutput(name: string): void {
    if (this.#actors.has(name)) return
    this.#outputs.get(name)?.close()
    this.#outputs.delete(name)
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
