import { dirname } from 'node:path'
import type { Operator } from '../../node/actor/actor-events.ts'
import { areaLog } from '../../node/actor/log.ts'
import { truncate } from '../../node/actor/safe-text.ts'
import { mapConcurrently } from '../../node/async/map-concurrently.ts'
import { type ActorRef, BootFailed, describeError, GreenroomError, LimitExceeded } from '../../node/errors/errors.ts'
import { type CancelScope, currentScope, outsideScopes, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { requesterOf, showRequester } from '../../nursery/runtime/requester.ts'
import { codeStoreOf } from '../code/code-host.ts'
import { shortVersion } from '../code/format/manifest.ts'
import type { CodeStore } from '../code/store/code-store.ts'
import { projectPath } from '../code/user-paths.ts'
import { DeployedActor } from './deployed-actor.ts'
import { KeptOutput } from '../../nursery/runtime/kept-output.ts'
import {
  type Change,
  type DeploymentRecord,
  type DeploymentStatus,
  previousAfter,
  type Release,
  runsAlike,
} from './deployment.ts'
import { RecordFiles } from './record-files.ts'
import { MAX_DEPLOYMENTS, readDeployOrder, readUndeployOrder } from './shapes.ts'

/** Characters that a host reports of a deployment's error. @limit Internal */
const MAX_PROBLEM_TEXT = 4_000
/** Recorded deployments that a root starts at a time. @limit Internal */
// Many boots at once would starve the root.
const MAX_DEPLOYED_BOOTS = 8

interface Entry {
  readonly record: DeploymentRecord
  /** Each keeps one of the record's versions in the store. */
  readonly holds: readonly (() => void)[]
}

const log = areaLog('nursery')

/** The deployments of one root: their records, their versions in the store, and their actors. */
export class Deployer {
  readonly #runtime: ActorRuntime
  readonly #store: CodeStore
  readonly #files: RecordFiles
  // All of these are by name.
  readonly #entries = new Map<string, Entry>()
  readonly #unreadable = new Map<string, string>()
  readonly #actors = new Map<string, DeployedActor>()
  readonly #outputs = new Map<string, KeptOutput>()
  /** The end of the latest change. Each belongs to a call, so the limit on calls bounds them. */
  readonly #changes = new Map<string, Promise<unknown>>()

  constructor(runtime: ActorRuntime) {
    this.#runtime = runtime
    this.#store = codeStoreOf(runtime)!
    this.#files = new RecordFiles(dirname(this.#store.folder))
    runtime.atEnd(async () => await Promise.all(this.#changes.values()))
  }

  async load(): Promise<void> {
    try {
      for (const name of await this.#files.names()) await this.#read(name)
    } catch (error) {
      log.error(`no deployment is started, because their folder cannot be read: ${describeError(error)}`)
    }
    for (const [name, problem] of this.#unreadable) log.warn(`deployment ${name} is not started: ${problem}`)
  }

  /** Starts the recorded deployments in the background. */
  startAll(): void {
    const start = async (name: string): Promise<void> =>
      await this.#inTurn(name, async () => {
        if (!this.#actors.has(name)) await this.#restore(name)
      })
    void mapConcurrently([...this.#entries.keys()], MAX_DEPLOYED_BOOTS, start)
  }

  list(): DeploymentStatus[] {
    const readable = [...this.#entries].map(([name, { record }]): DeploymentStatus => {
      if (record.current === undefined) return { ...record, state: 'undeployed', restarts: 0 }
      const { state = 'starting', id, problem, recorder } = this.#actors.get(name) ?? {}
      const actor = state === 'running' ? id : undefined
      const restarts = recorder?.restartCount ?? 0
      return { ...record, state, actor, restarts, problem: problem && truncate(problem, MAX_PROBLEM_TEXT) }
    })
    const unknown = { serial: 0, hosts: [], state: 'unreadable', restarts: 0 } as const
    return [...readable, ...[...this.#unreadable].map(([name, problem]) => ({ ...unknown, name, problem }))]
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
        await this.#write({ ...record, current: { ...release, by: before.current.by, at: before.current.at } })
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
      if (action === 'update') return before && (await this.#write({ ...before, ...change }))
      if (action === 'remember') await this.#write(change)
      else await this.#files.remove(name).then(() => this.#keep(name, undefined))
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
      if (this.#unreadable.has(name)) await this.#read(name).then(async () => await this.#restore(name))
      const problem = this.#unreadable.get(name)
      if (problem !== undefined) throw new GreenroomError('DEPLOYMENT_UNREADABLE', problem)
      const before = this.#entries.get(name)?.record
      if (before !== undefined && before.serial >= serial)
        throw new GreenroomError('DEPLOY_CONFLICT', `another command has changed ${name} meanwhile: try again`)
      if (before === undefined && new Set([...this.#entries.keys(), ...this.#changes.keys()]).size > MAX_DEPLOYMENTS)
        throw new LimitExceeded('MAX_DEPLOYMENTS', `it has ${MAX_DEPLOYMENTS} deployments: undeploy one`)
      return await apply(before, caller).finally(() => {
        if (this.#actors.has(name)) return
        this.#outputs.get(name)?.close()
        this.#outputs.delete(name)
      })
    })
    return await untilCancelled(caller, changing)
  }

  /** Runs the changes of one deployment one after the other. */
  #inTurn<T>(name: string, change: () => Promise<T>): Promise<T> {
    const earlier = this.#changes.get(name) ?? Promise.resolve()
    // A deployed actor must not inherit the scope or the trace of the call that started it.
    const changing = outsideScopes(() => this.#runtime.scope.run(async () => await earlier.then(change)))
    const ended: Promise<unknown> = changing
      .catch(() => {})
      .then(() => this.#changes.get(name) === ended && this.#changes.delete(name))
    this.#changes.set(name, ended)
    return changing
  }

  async #replace(
    record: DeploymentRecord & { readonly current: Release },
    by: Operator,
    caller: CancelScope,
  ): Promise<void> {
    const { name, current } = record
    const replaced = this.#entries.get(name)?.record.current
    const old = this.#actors.get(name)
    const why = `it is replaced by version ${shortVersion(current.version)}`
    // Before the old actor is touched.
    await this.#store.check(current.version)
    await this.#store.flush(current.version)
    const unhold = this.#store.hold(current.version)
    const next = this.#newActor(name, current)
    try {
      if (current.stopFirst) await old?.retire(why)
      caller.throwIfCancelled()
      const starting = next.run(false)
      await starting.finally(caller.onCancel((reason) => next.cancel(reason)))
      this.#refuseWhileLeaving()
      if (next.state !== 'running') throw new BootFailed(name, next.problem ?? 'it has ended')
      await this.#write(record)
    } catch (error) {
      await next.retire('its deployment has failed')
      if (current.stopFirst) await this.#restore(name)
      throw error instanceof BootFailed ? explain(error, current, old?.state === 'running') : error
    } finally {
      unhold()
    }
    this.#actors.set(name, next)
    this.#note('deployed', next, by, {
      version: current.version,
      previous: replaced?.version,
      rollback: current.origin !== undefined || undefined,
    })
    await old?.retire(why)
  }

  /** Starts the recorded release, and keeps trying. Resolves after the first attempt. */
  async #restore(name: string): Promise<void> {
    const release = this.#entries.get(name)?.record.current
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

  async #read(name: string): Promise<void> {
    try {
      this.#keep(name, await this.#files.read(name))
      this.#unreadable.delete(name)
    } catch (error) {
      this.#unreadable.set(name, (error as Error).message)
    }
  }

  async #write(record: DeploymentRecord): Promise<void> {
    await this.#files.write(record)
    this.#keep(record.name, record)
  }

  #keep(name: string, record: DeploymentRecord | undefined): void {
    const holds = [record?.current, record?.previous].flatMap((release) => {
      try {
        return release === undefined ? [] : this.#store.hold(release.version)
      } catch {
        // A start of that version reports that it is missing.
        return []
      }
    })
    for (const unhold of this.#entries.get(name)?.holds ?? []) unhold()
    if (record === undefined) this.#entries.delete(name)
    else this.#entries.set(name, { record, holds })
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

/** A stack does not leave its tree with an error, so the frames in the user's code go into the message. */
function explain({ message, cause }: BootFailed, { project }: Release, isBesideOld: boolean): GreenroomError {
  const stack = cause instanceof Error ? (cause.stack ?? '') : ''
  const folders = [project, projectPath(project)]
  // Node puts the place of a syntax error, with the line, before the message.
  const place = folders.some((folder) => stack.startsWith(folder)) ? stack.split(/\n+\w*Error\b/, 1) : []
  const isOwnFrame = (line: string): boolean =>
    line.startsWith('    at ') && folders.some((folder) => line.includes(folder))
  const lines = [message, ...place, ...stack.split('\n').filter(isOwnFrame)]
  const mayHoldPort = isBesideOld && message.includes('EADDRINUSE')
  const advice = mayHoldPort ? '\nthe old version still runs: if it holds that address, add --stop-first' : ''
  return new GreenroomError('DEPLOY_FAILED', truncate(lines.join('\n'), MAX_PROBLEM_TEXT) + advice)
}
