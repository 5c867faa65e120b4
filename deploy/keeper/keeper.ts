import { statfs } from 'node:fs/promises'
import { PLANS_GROUP } from '../../discovery/records/plans-group.ts'
import { shortVersion } from '../../features/code/format/manifest.ts'
import { areaLog } from '../../node/actor/log.ts'
import { mapConcurrently } from '../../node/async/map-concurrently.ts'
import { pollUntil } from '../../node/async/poll-until.ts'
import { Semaphore } from '../../node/async/semaphore.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { describeError, GreenroomError, LimitExceeded } from '../../node/errors/errors.ts'
import { currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { LoopTimer } from '../../node/scopes/loop-timer.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { DeployStats } from '../../telemetry/deploy-stats.ts'
import { settingsOf } from '../../nursery/runtime/feature.ts'
import { code } from '../../features/code/feature.ts'
import { grantsOfActor } from '../../features/grants/lazy-grants.ts'
import { Deployer } from '../runtime/deployer.ts'
import { ownPackage } from '../runtime/own-package.ts'
import type { DeploymentStatus } from '../records/deployment.ts'
import { leavingError } from '../records/leaving.ts'
import { findHost } from '../policy/placement.ts'
import { MAX_DEPLOYMENTS, MAX_PROXY_ADDRESSES } from '../records/shapes.ts'
import { CATCH_UP_MS, scaled, waitScale } from '../waits.ts'
import { Orders } from './orders.ts'
import { otherHosts, ownHost, PEER_ANSWER_MS } from './peers.ts'
import { announcedBy, PlanGossip } from './plan-gossip.ts'
import { Reconciler } from './reconciler.ts'
import { ReleaseTransfers } from './release-transfers.ts'
import { StartUp } from './start-up.ts'
import { Trials } from './trials.ts'

/** Deployments that a root starts by itself at a time. @limit Internal */
// Many boots at once would starve the root.
const MAX_DEPLOYED_BOOTS = 8
/** Changes of the mesh within this time are looked at together. @limit Internal */
const MESH_BATCH_MS = 100

/** Keeps the deployments of a root with `allowCode`: it connects their parts, and wakes them when something has changed. */
export class Keeper {
  readonly deployer: Deployer
  readonly trials: Trials
  readonly orders: Orders
  readonly gossip: PlanGossip
  readonly transfers: ReleaseTransfers
  readonly startUp: StartUp
  readonly #runtime: ActorRuntime
  /** By the deployment's name. */
  readonly #reconcilers = new Map<string, Reconciler>()
  readonly #boots = new Semaphore(
    MAX_DEPLOYED_BOOTS,
    MAX_DEPLOYMENTS,
    () => new LimitExceeded('MAX_DEPLOYMENTS', `${MAX_DEPLOYMENTS} deployments wait to start: undeploy one`),
  )
  /** A host that starts may have stale plans, so it takes no step before it has asked its peers. */
  #hasAskedPeers = false
  /** What the hosts were like at the last look. */
  #seen = { hosts: '', digests: '' }
  #batch: LoopTimer | undefined

  constructor(runtime: ActorRuntime) {
    // A bad value must fail the host's start, and not a timer later.
    waitScale()
    this.#runtime = runtime
    this.deployer = new Deployer(runtime)
    this.trials = new Trials(this.deployer)
    this.orders = new Orders(this.deployer, this.trials)
    this.gossip = new PlanGossip(this.deployer)
    this.transfers = new ReleaseTransfers(this.deployer)
    this.startUp = new StartUp(this.deployer, () => this.list())
    this.orders.onOrder = (name) => this.#reconcilers.get(name)?.giveWay()
    this.deployer.records.onChange = (name) => this.#onRecordChange(name)
  }

  async load(): Promise<void> {
    await this.deployer.records.load()
    this.gossip.announce()
  }

  /** Starts the recorded deployments in the background, and follows the mesh from now on. */
  start(): void {
    this.#followMesh()
    this.#runtime.atEnd(ownPackage.watch())
    void this.#runtime.scope.run(async () => await this.#startAll())
  }

  /** @param only the name of one deployment; default all */
  list(only?: string): DeploymentStatus[] {
    const names = this.deployer.names().filter((name) => name === (only ?? name))
    return names.map((name) => {
      const activity =
        this.orders.activity(name) ?? this.trials.activity(name) ?? this.#reconcilers.get(name)?.activity()
      const status = { ...this.deployer.status(name), activity }
      return status.current?.settings?.domains === undefined ? status : { ...status, forProxy: this.#forProxy() }
    })
  }

  #forProxy(): DeploymentStatus['forProxy'] {
    const { runtime } = this.deployer
    const listening = runtime.network.nearby().slice(0, MAX_PROXY_ADDRESSES)
    return { named: settingsOf(runtime, code).proxyAddress, listening }
  }

  async vitals(): Promise<{ deploy: DeployStats }> {
    return { deploy: await hostStats(this.deployer, (name) => this.#reconcilers.get(name)?.reverts ?? 0) }
  }

  /** Serves `catchUp`. */
  async catchUp(name: string, release?: string): Promise<void> {
    if (release !== undefined) return await this.transfers.fetch(name, release)
    if (this.deployer.records.get(name) === undefined) return
    const { steps } = this.#reconcilerOf(name)
    await untilCancelled(currentScope(), steps.run())
    if (this.deployer.isLeaving) throw leavingError()
    if (steps.problem !== undefined) throw new GreenroomError('DEPLOY_FAILED', steps.problem)
  }

  async #startAll(): Promise<void> {
    const { records } = this.deployer
    const recorded = records.names().filter((name) => records.get(name)!.current !== undefined)
    if (records.names().length > 0) await this.#orLog('the other hosts were not asked', this.#askPeers(recorded))
    for (const name of recorded) await this.#orLog(`the trial of ${name} was not ended`, this.trials.endUnwatched(name))
    this.#hasAskedPeers = true
    const deadline = performance.now() + scaled(CATCH_UP_MS)
    this.#lookAtMesh()
    await mapConcurrently(recorded, MAX_DEPLOYED_BOOTS, async (name) => {
      await this.#catchUpUntil(deadline, name)
      await this.#orLog(`${name} was not started`, this.deployer.restore(name))
    })
    await this.#startKept(recorded, deadline)
    this.startUp.finish()
  }

  /** A new host learns only from its peers what `--keep` wants of it. */
  async #startKept(recorded: readonly string[], deadline: number): Promise<void> {
    await waitAtMost(PEER_ANSWER_MS, this.gossip.sync.run())
    const others = this.deployer.records.names().filter((name) => !recorded.includes(name))
    await Promise.all(others.map(async (name) => await this.#catchUpUntil(deadline, name)))
  }

  async #catchUpUntil(deadline: number, name: string): Promise<void> {
    await waitAtMost(Math.max(0, deadline - performance.now()), this.#reconcilerOf(name).steps.run())
  }

  /** After a power cut, the other hosts may be a moment behind this one. */
  async #askPeers(recorded: readonly string[]): Promise<void> {
    const runtime = this.#runtime
    const isShared = recorded.some((name) => {
      const { hosts, plan } = this.deployer.records.get(name)!
      return plan.rule?.keep !== undefined || hosts.some((host) => findHost([runtime.self], host) === undefined)
    })
    const deadline = performance.now() + (isShared ? runtime.discovery.state.profile.joinWait : 0)
    await pollUntil(() => otherHosts(runtime).length > 0 || performance.now() >= deadline, MESH_BATCH_MS)
    await waitAtMost(PEER_ANSWER_MS, this.gossip.firstSync())
  }

  #followMesh(): void {
    const runtime = this.#runtime
    const lookSoon = (): void => {
      this.#batch ??= new LoopTimer(MESH_BATCH_MS, () => this.#lookAtMesh()).unref()
    }
    const unlisten = runtime.discovery.onEvent(lookSoon)
    // A refusal may have ended.
    const { onShow, onChange } = grantsOfActor(runtime)
    for (const listeners of [onShow, onChange]) listeners.push(() => this.#retryRefused())
    runtime.atEnd(() => {
      unlisten()
      this.#batch?.stop()
      this.gossip.close()
    })
  }

  #lookAtMesh(): void {
    this.#batch?.stop()
    this.#batch = undefined
    if (!this.#hasAskedPeers) return
    const others = otherHosts(this.#runtime)
    const described = [ownHost(this.#runtime), ...others].map(({ id, tags, groups }) => {
      return JSON.stringify([id, tags, groups.map((group) => (group.startsWith(PLANS_GROUP) ? PLANS_GROUP : group))])
    })
    const before = this.#seen
    this.#seen = {
      hosts: described.toSorted().join(),
      digests: others
        .map((host) => host.id + announcedBy(host))
        .toSorted()
        .join(),
    }
    if (this.#seen.digests !== before.digests) this.gossip.onOtherDigests()
    if (this.#seen.hosts !== before.hosts) for (const name of this.deployer.records.names()) this.#reconcile(name)
  }

  /** A step that lacks its release is taken when the copy arrives. */
  #retryRefused(): void {
    if (this.gossip.sync.problem !== undefined) this.gossip.sync.runAfter(MESH_BATCH_MS)
    for (const { steps, copies } of this.#reconcilers.values())
      if ((steps.problem ?? copies.problem) !== undefined) copies.runAfter(MESH_BATCH_MS)
  }

  #onRecordChange(name: string): void {
    this.trials.review(name)
    this.gossip.announce()
    if (this.deployer.records.get(name) === undefined) this.#reconcilers.delete(name)
    else if (this.#hasAskedPeers) this.#reconcile(name)
  }

  #reconcile(name: string): void {
    this.#reconcilerOf(name).review()
  }

  #reconcilerOf(name: string): Reconciler {
    return this.#reconcilers.getOrInsertComputed(
      name,
      () => new Reconciler(name, this.deployer, this.transfers, this.#boots),
    )
  }

  /** The start goes on after a failure, because a host should run what it has. */
  async #orLog(failure: string, work: Promise<void>): Promise<void> {
    try {
      await work
    } catch (error) {
      if (!this.deployer.isLeaving) areaLog('deploy').error(`${failure}: ${describeError(error)}`)
    }
  }
}

/** What a host adds to its vitals. @param revertsOf counts those of one deployment */
async function hostStats(deployer: Deployer, revertsOf: (name: string) => number): Promise<DeployStats> {
  const disk = await readDisk(deployer.store.folder)
  const deployments = deployer.records
    .names()
    .map((name) => ({ name, ...runningStats(deployer, name), reverts: revertsOf(name) }))
    .filter(({ release, reverts }) => release !== undefined || reverts > 0)
  return { disk, isPackageReplaced: ownPackage.isReplaced(), deployments }
}

function runningStats(
  deployer: Deployer,
  name: string,
): Pick<DeployStats['deployments'][number], 'release' | 'instances'> {
  const { current, health } = deployer.status(name)
  if (current === undefined) return { instances: [] }
  const release = { number: current.rollout.serial, version: shortVersion(current.version) }
  const unstarted = Array.from({ length: current.settings?.instances ?? 1 }, () => 'starting' as const)
  return { release, instances: health?.map(({ state }) => state) ?? unstarted }
}

async function readDisk(folder: string): Promise<DeployStats['disk']> {
  try {
    const { bavail, blocks, bsize } = await statfs(folder)
    // Some network file systems report no size at all.
    return blocks === 0 ? undefined : { freeBytes: bavail * bsize, totalBytes: blocks * bsize }
  } catch {
    // The other vitals are still of use.
    return undefined
  }
}
