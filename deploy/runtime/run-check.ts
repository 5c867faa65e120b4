// A release replays the open runs of its own workflows. Only its host can see that it lacks a workflow.
import { setTimeout as delay } from 'node:timers/promises'
import { targetOf } from '../../discovery/records/actor-info.ts'
import { hostIdIn } from '../../discovery/records/instance-group.ts'
import { groupOfKind } from '../../discovery/records/overflow.ts'
import type { ActorRecord } from '../../discovery/records/record.ts'
import { shortVersion } from '../../features/code/format/manifest.ts'
import { GreenroomError } from '../../node/errors/errors.ts'
import { currentSignal } from '../../node/scopes/cancel-scope.ts'
import { askAll } from '../../nursery/inspect/ask-all.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { DEPLOYMENT_NAME, OPEN_RUNS, type OpenRuns, TRIAL_WARNING } from '../builtins.ts'
import type { ReleaseContext } from '../process/release-context.ts'
import type { Release } from '../records/deployment.ts'
import { LATE_WORKFLOW_MS, scaled } from '../waits.ts'
import type { RunningRelease } from './running-release.ts'

/** How long a host waits for a replica's answer about its runs. It then warns, and goes on. @limit Internal */
const RUN_ANSWER_MS = 5_000
const SERVED_POLL_MS = 50

/** How long a host waits for an instance to name its deployment. It then goes by the instance's own name. @limit Internal */
const DEPLOYMENT_NAME_MS = 2_000

interface DeployedReplica {
  readonly record: ActorRecord
  readonly kinds: readonly string[]
  /** The replica itself, or its ancestor that the host has started. */
  readonly instance: ActorRecord
  readonly host: string
}

interface FoundReplicas {
  readonly replicas: DeployedReplica[]
  /** Instances with another name, which have not said whose they are. */
  readonly unknown: ActorRecord[]
}

/** Keeps one change from abandoning open runs. What it cannot find out becomes a note, and blocks nothing. */
export class RunCheck {
  readonly #context: ReleaseContext
  readonly #hosts: readonly string[]
  /** The old release's replicas, on all hosts of the rollout. */
  readonly #replaced: DeployedReplica[] = []
  /** The old release's version as its instances give it, unless the new release has the same. */
  #oldVersion: string | undefined
  #stopsFirst = false
  /** One of those on this host, for each kind that they serve. */
  readonly #oldReplicas = new Map<string, ActorRecord>()
  /** By kind. `problem` says why they could not be read. */
  readonly #openRuns = new Map<string, OpenRuns & { readonly problem?: string }>()

  /** @param context of the new release @param hosts the peer ids of all that the rollout is for */
  constructor(context: ReleaseContext, hosts: readonly string[]) {
    this.#context = context
    this.#hosts = hosts
  }

  /** Notes what the old release serves. If that stops first, it is also asked for its runs now. */
  async beforeStart(old: Release, stopsFirst: boolean): Promise<void> {
    const { runtime, name, note, release } = this.#context
    const { replicas, unknown } = await findDeployedReplicas(runtime, name, this.#hosts)
    this.#addReplaced(replicas)
    this.#stopsFirst = stopsFirst
    if (old.version !== release.version) this.#oldVersion = shortVersion(old.version)
    const doubtful = unknown.find(({ meta }) => meta.version === shortVersion(old.version))
    if (doubtful !== undefined && replicas.length === 0)
      note(`lost workflows were not looked for, because ${doubtful.name} does not say whether it belongs to ${name}`)
    if (stopsFirst) await this.#readOpenRuns([...this.#oldReplicas.keys()])
  }

  /** @throws GreenroomError `DEPLOY_FAILED` if the new release must not take over */
  async afterStart(next: RunningRelease): Promise<void> {
    await this.#requireServed(next)
    await this.#passOnWarnings()
  }

  async #requireServed(next: RunningRelease): Promise<void> {
    const missing = await this.#findLost([...this.#oldReplicas.keys()])
    await this.#readOpenRuns(missing)
    const needed = missing.filter((kind) => this.#openRuns.get(kind)!.count > 0)
    await this.#waitForLateStart(next, needed)
    const unserved = await this.#findLost(missing)
    this.#noteUnread(unserved)
    const lost = needed.filter((kind) => unserved.includes(kind))
    if (lost.length === 0) return
    const counted = lost.map((kind) => `${kind} (${this.#openRuns.get(kind)!.count})`).join(', ')
    const cause = `this release does not serve workflows that have open runs: ${counted}`
    const cure = "Keep each under its old name until its runs have ended, or end them with 'greenroom runs cancel'"
    const override = 'With --ignore-runs, the release starts anyway, and the runs wait in the store'
    throw new GreenroomError('DEPLOY_FAILED', `${cause}. ${cure}. ${override}`)
  }

  /** A folder counts as ready when it listens or has stayed up, which can be long before it joins the mesh. */
  async #waitForLateStart(next: RunningRelease, kinds: readonly string[]): Promise<void> {
    const { release, startMs } = this.#context
    const deadline = performance.now() + (release.start === undefined ? scaled(LATE_WORKFLOW_MS) : startMs)
    while ((await this.#findLost(kinds)).length > 0 && next.state === 'running' && performance.now() <= deadline)
      await delay(SERVED_POLL_MS, undefined, { signal: currentSignal() })
    if (next.state !== 'running') throw next.failure()
  }

  /** Returns the kinds that no staying replica serves. One that appears meanwhile does not count yet, as it may be old. */
  async #findLost(kinds: readonly string[]): Promise<string[]> {
    const served = kinds.map((kind) => ({ kind, replicas: this.#stayingReplicas(kind) }))
    if (served.some(({ replicas }) => replicas.length > 0)) await this.#addLateReplicas()
    return served.filter(({ replicas }) => replicas.every((one) => this.#isReplaced(one))).map(({ kind }) => kind)
  }

  /** An old replica can be restarted during the check, and the record of one on another host can come late. */
  async #addLateReplicas(): Promise<void> {
    const { runtime, name } = this.#context
    const { replicas } = await findDeployedReplicas(runtime, name, this.#hosts)
    const isOld = ({ host, instance }: DeployedReplica): boolean =>
      host !== runtime.self.id || (this.#oldVersion !== undefined && instance.meta.version === this.#oldVersion)
    this.#addReplaced(replicas.filter((replica) => isOld(replica) && !this.#isReplaced(replica.record)))
  }

  #addReplaced(replicas: readonly DeployedReplica[]): void {
    this.#replaced.push(...replicas)
    for (const { record, kinds } of replicas.filter(({ host }) => host === this.#context.runtime.self.id))
      for (const kind of kinds) this.#oldReplicas.set(kind, record)
  }

  /** A new replica warns if it could not check all open runs. */
  async #passOnWarnings(): Promise<void> {
    const { runtime, name, note } = this.#context
    const { replicas, unknown } = await findDeployedReplicas(runtime, name, [runtime.self.id])
    const started = [...replicas.map(({ record }) => record), ...unknown].filter((one) => !this.#isReplaced(one))
    const answers = await askAll(started, async (one) => await ask(this.#portal(one), TRIAL_WARNING), RUN_ANSWER_MS)
    for (const answer of answers) {
      if (typeof answer.value === 'string') note(answer.value)
      if (answer.silent !== undefined && !unknown.includes(answer.actor))
        note(`${answer.actor.name} has not said whether it has checked all open runs: ${answer.silent}`)
    }
  }

  /** Those of the new release, of other deployments and programs, and of hosts that the rollout leaves out. */
  #stayingReplicas(kind: string): ActorRecord[] {
    const { registry } = this.#context.runtime.discovery.state
    return registry.members(groupOfKind(kind)).filter((record) => !this.#isReplaced(record))
  }

  /** A program with a kept identity has the peer id of the one that has stopped for it. */
  #isReplaced({ peerId, inc }: ActorRecord): boolean {
    return this.#replaced.some(({ record }) => record.peerId === peerId && (record.inc === inc || !this.#stopsFirst))
  }

  async #readOpenRuns(kinds: readonly string[]): Promise<void> {
    const unread = kinds.filter((kind) => !this.#openRuns.has(kind))
    const read = async (kind: string): Promise<OpenRuns> =>
      await ask(this.#portal(this.#oldReplicas.get(kind)!), OPEN_RUNS, kind)
    for (const { actor: kind, value, silent } of await askAll(unread, read, RUN_ANSWER_MS))
      this.#openRuns.set(kind, value ?? { count: 0, problem: silent })
  }

  #noteUnread(kinds: readonly string[]): void {
    for (const kind of kinds) {
      const { problem } = this.#openRuns.get(kind)!
      if (problem !== undefined)
        this.#context.note(
          `this release may leave open runs of ${kind} unserved, and they could not be counted: ${problem}`,
        )
    }
  }

  #portal(record: ActorRecord): Portal {
    return this.#context.runtime.rpc.portal(targetOf(record))
  }
}

/**
 * Finds the actors of a deployment that serve entities or workflows.
 *
 * @param hosts the peer ids of the hosts to look at
 */
async function findDeployedReplicas(
  runtime: ActorRuntime,
  name: string,
  hosts: readonly string[],
): Promise<FoundReplicas> {
  const candidates = [...runtime.discovery.state.registry.actors()]
    .flatMap((record) => asDeployedReplica(runtime, record) ?? [])
    .filter(({ host }) => hosts.includes(host))
  // A folder can choose the name of its root, and a file cannot.
  const askName = async (instance: ActorRecord): Promise<string | null> =>
    instance.parent === undefined ? await ask(runtime.rpc.portal(targetOf(instance)), DEPLOYMENT_NAME) : instance.name
  const answers = await askAll([...new Set(candidates.map(({ instance }) => instance))], askName, DEPLOYMENT_NAME_MS)
  const own = new Set(answers.filter(({ actor, value }) => (value ?? actor.name) === name).map(({ actor }) => actor))
  return {
    replicas: candidates.filter(({ instance }) => own.has(instance)),
    unknown: answers.filter(({ actor, silent }) => silent !== undefined && !own.has(actor)).map(({ actor }) => actor),
  }
}

/** Returns undefined for an actor that serves no kind, or that no host can have started. */
function asDeployedReplica({ discovery }: ActorRuntime, record: ActorRecord): DeployedReplica | undefined {
  const { registry } = discovery.state
  const kinds = record.modules.filter((module) => record.meta.groups?.includes(groupOfKind(module)))
  const root = registry.get(record.root)
  if (kinds.length === 0 || root === undefined) return undefined
  const host = hostIdIn(root.meta.groups ?? [])
  if (host !== undefined) return { record, kinds, instance: root, host }
  for (let actor: ActorRecord | undefined = record; actor?.parent !== undefined; actor = registry.get(actor.parent))
    if (actor.parent === root.peerId) return { record, kinds, instance: actor, host: root.peerId }
  return undefined
}
