import type { Operator } from '../../node/actor/actor-events.ts'
import { GreenroomError } from '../../node/errors/errors.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { requesterOf, showRequester } from '../../nursery/runtime/requester.ts'
import type { Deployer } from '../runtime/deployer.ts'
import type {
  Activity,
  DeployOrder,
  DeployOutcome,
  DeployProgress,
  Release,
  StoredRecord,
} from '../records/deployment.ts'
import { acceptOrder, requireNewerSerial } from '../policy/accept-order.ts'
import { bringsCode, variablesIn, withAttempt, withoutReleases, withPlan } from '../policy/next-record.ts'
import { isFor } from '../policy/next-step.ts'
import { runReleaseCommand } from '../process/release-command.ts'
import type { ReleaseContext } from '../process/release-context.ts'
import { ownPackage } from '../runtime/own-package.ts'
import { recordAct } from '../runtime/record-act.ts'
import type { RunningRelease } from '../runtime/running-release.ts'
import { readDeployOrder, readUndeployOrder } from '../records/shapes.ts'
import { CommandProgress } from './command-progress.ts'
import { otherHosts, ownHost, requireRight } from './peers.ts'
import { recordChange } from './record-change.ts'
import type { Trials } from './trials.ts'

/** Applies the orders of commands. */
export class Orders {
  /** Called before an order waits for its turn. */
  onOrder: (name: string) => void = () => {}
  readonly #deployer: Deployer
  readonly #trials: Trials
  /** By the deployment's name. */
  readonly #activities = new Map<string, Activity>()

  constructor(deployer: Deployer, trials: Trials) {
    this.#deployer = deployer
    this.#trials = trials
  }

  activity(name: string): Activity | undefined {
    return this.#activities.get(name)
  }

  /** @param progress set if the release's command is to run */
  async deploy(peer: string, given: unknown, as: unknown, progress?: CommandProgress): Promise<DeployOutcome> {
    const order = readDeployOrder(given)
    ownPackage.requireUnchanged()
    const by = requesterOf(this.#deployer.runtime.discovery, peer, as)
    this.onOrder(order.name)
    let hasStarted = false
    const notes = await this.#deployer.change(order.name, async (caller) => {
      const { version, rollout } = order.release
      this.#activities.set(order.name, { type: 'deploying', version, rollout, hosts: order.hosts })
      try {
        hasStarted = await this.#deploy(order, by, caller, progress)
      } finally {
        this.#activities.delete(order.name)
        this.#trials.renew(order.name)
      }
    })
    return { hasStarted, notes }
  }

  async *deployWithCommand(peer: string, given: unknown, as: unknown): AsyncGenerator<DeployProgress> {
    const progress = new CommandProgress()
    yield* progress.report(this.deploy(peer, given, as, progress))
  }

  async restart(peer: string, name: string | undefined, as: unknown): Promise<string[]> {
    if (name === undefined) return []
    ownPackage.requireUnchanged()
    const deployer = this.#deployer
    const by = requesterOf(deployer.runtime.discovery, peer, as)
    return await deployer.change(name, async (caller) => {
      const { variables } = deployer.requireRunning(name).context
      const release = deployer.records.get(name)!.current!
      if (release.rollout.outcome === 'on trial')
        throw new GreenroomError(
          'DEPLOY_CONFLICT',
          `a release of ${name} is on trial: try again when its deploy has ended`,
        )
      const commit = async (running: RunningRelease): Promise<void> =>
        recordAct(deployer.runtime, { act: 'restart', subject: deployer.subject(name, running), by })
      await deployer.run(name, { release, variables, stopFirst: release.stopFirst, caller, commit, isRestart: true })
    })
  }

  async undeploy(peer: string, given: unknown, as: unknown): Promise<string[]> {
    const deployer = this.#deployer
    const { runtime, records } = deployer
    const order = readUndeployOrder(given)
    const { name, serial, action } = order
    const by = requesterOf(runtime.discovery, peer, as)
    this.onOrder(name)
    return await deployer.change(name, async () => {
      const from = records.get(name)?.current
      await records.update(name, (before) => {
        requireNewerSerial(before, serial)
        const record = { ...withPlan(before, order.plan, ownHost(runtime)), serial }
        return action === 'update' ? record : withoutReleases(record)
      })
      if (action === 'update') return
      if (from !== undefined) recordChange(runtime, { type: 'undeployed', subject: deployer.subject(name), by, from })
      await deployer.stop(name, `it was undeployed by ${showRequester(by)}`, 'drop output')
    })
  }

  /** Returns whether anything was started. */
  async #deploy(order: DeployOrder, by: Operator, caller: CancelScope, progress?: CommandProgress): Promise<boolean> {
    const deployer = this.#deployer
    const { runtime, records } = deployer
    const { name, plan } = order
    const before = records.getOrEmpty(name)
    const from = before.current
    const release = { ...order.release, by: by.name, at: Date.now() }
    const variables = variablesIn(before, release.settings?.variables?.id, order.variables)
    const accept = (record: StoredRecord, current: Release): StoredRecord =>
      acceptOrder(record, { release: current, variables }, plan, ownHost(runtime), this.#trials.closedRollout(name))

    // A conflict should show before the start. It is looked for again after it.
    accept(before, release)
    if (bringsCode(before, release)) requireRight(runtime, by.id, 'code')

    let isNew = false
    const commit = async (running: RunningRelease, hasStarted: boolean): Promise<void> => {
      const to = hasStarted ? release : { ...release, by: from!.by, at: from!.at }
      await records.update(name, (record) => accept(record, to))
      this.#trials.begin(order, running, hasStarted)
      if (hasStarted)
        recordChange(runtime, { type: 'deployed', subject: deployer.subject(name, running), by, from, to })
      isNew = hasStarted
    }
    const onPrepared = async (): Promise<void> => {
      if (release.origin === undefined) await records.update(name, (record) => withAttempt(record, release))
    }
    const beforeStart = async (context: ReleaseContext): Promise<void> => {
      if (progress === undefined) return
      await runReleaseCommand(context, caller, progress.write)
      progress.markRan()
    }
    const runCheck = order.checksRuns ? { hosts: hostsOf(runtime, release) } : undefined
    await deployer.run(name, {
      release,
      variables,
      stopFirst: release.stopFirst,
      caller,
      commit,
      onPrepared,
      beforeStart,
      refusesLoss: order.refusesLoss,
      runCheck,
    })
    return isNew
  }
}

/** The peer ids of the hosts that a release's rollout is for. */
function hostsOf(runtime: ActorRuntime, { rollout }: Release): string[] {
  const others = otherHosts(runtime).filter((host) => isFor(rollout, host))
  return [runtime.self.id, ...others.map(({ id }) => id)]
}
