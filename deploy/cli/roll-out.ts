import { CommandError, EXIT } from '../../cli/command-error.ts'
import type { MeshView } from '../../cli/mesh/mesh-view.ts'
import type { Output } from '../../cli/output/output.ts'
import type { Portal } from '../../index.ts'
import { operatorName } from '../../node/actor/operator-name.ts'
import { truncate } from '../../node/actor/safe-text.ts'
import { RemoteActorError } from '../../node/errors/errors.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { reasonOf } from '../../nursery/inspect/ask-all.ts'
import { DEPLOY, DEPLOY_RELEASE } from '../builtins.ts'
import { type DeployOrder, type DeployOutcome, isPlain, type Variables } from '../records/deployment.ts'
import { type DeploymentRow, isUnhealthy } from '../status/deployment-rows.ts'
import { type Deployment, statusOn } from '../status/merged-deployment.ts'
import { describeVerdict } from '../policy/describe-verdict.ts'
import { earlyChange } from '../policy/place-rollout.ts'
import { distinctHosts } from '../policy/placement.ts'
import { type HostRef, isGood, MAX_FAULT_TEXT, type Rollout, type Verdict } from '../policy/plan.ts'
import { isFailedStart } from '../records/leaving.ts'
import { readOutcome } from '../records/shapes.ts'
import type { ChosenRollout } from './choose-rollout.ts'
import { printRows } from './deployments.ts'
import { endRollout } from './end-rollout.ts'
import { changeTimeout, failureOn, type Hosts, lacksBuiltin, portalTo, rowsNow, whyAbsent } from './hosts.ts'
import { type Ordered, RolloutProgress } from './rollout-progress.ts'
import { readStateVersions } from './state-versions.ts'
import { TrialWatch } from './trial-watch.ts'

/** A deploy or a rollback that is about to begin. */
export interface RolloutRequest extends ChosenRollout {
  readonly deployment: Deployment
  /** The hosts, as they answered before the rollout. */
  readonly hosts: Hosts
  /** The values of the release's variables. In a rollback the hosts have them. */
  readonly variables?: Variables
  /** The release of a rollback. Some hosts may get an earlier one. */
  readonly target?: Ordered
  /** Makes sure that a host has the code. Returns undefined if it cannot get it. */
  releaseFor(host: HostRef, portal: Portal): Promise<Ordered | undefined> | Ordered | undefined
}

/** Changes one host after the other, up to the first failure. However it ends, it prints who has which version. */
export async function rollOut(request: RolloutRequest, meshView: MeshView, output: Output): Promise<void> {
  const { deployment, hosts, placement } = request
  const progress = new RolloutProgress(deployment.name, hosts, output)
  const unlink = currentScope().onCancel(() => progress.interrupted(placement.targets))
  try {
    await new RunningRollout(request, meshView, progress).run()
  } finally {
    unlink()
    await printVersions(deployment.name, meshView, output)
  }
  progress.requireComplete()
}

class RunningRollout {
  readonly #request: RolloutRequest
  readonly #meshView: MeshView
  readonly #progress: RolloutProgress
  readonly #watch: TrialWatch
  /** The hosts that were sent the release, and their versions. */
  readonly #ordered = new Map<HostRef, string>()
  /** Set once the first host has the code. */
  #rollout: Rollout | undefined
  /** Set if the change of a host has failed. */
  #failure: Verdict | undefined

  constructor(request: RolloutRequest, meshView: MeshView, progress: RolloutProgress) {
    this.#request = request
    this.#meshView = meshView
    this.#progress = progress
    this.#watch = new TrialWatch(request.deployment.name, request.draft.id)
  }

  /** @throws CommandError `TRIAL_FAILED`, or with the code of a host's error */
  async run(): Promise<void> {
    let verdict: Verdict
    try {
      verdict = await this.#watch.during(async () => await this.#changeHosts())
    } catch (error) {
      const why = currentScope().cancelled ? 'its command was stopped' : reasonOf(error)
      await this.#end(this.#failure ?? { outcome: 'interrupted', fault: { why } })
      throw error
    }
    await this.#end(verdict)
    if (verdict.outcome === 'passed') return
    const host = this.#request.placement.targets.find(({ name }) => name === verdict.fault?.host)
    const message = describeVerdict({ ...this.#rollout!, ...verdict })
    if (verdict.outcome === 'failed') throw new CommandError('TRIAL_FAILED', EXIT.failed, message, { host })
    throw new CommandError('DEPLOY_FAILED', EXIT.failed, message, { host })
  }

  /** The first host has its trial alone. The others have theirs together, from when the last one has changed. */
  async #changeHosts(): Promise<void> {
    const untried: HostRef[] = []
    for (const host of this.#request.placement.targets) {
      if (!(await this.#changeHost(host))) continue
      untried.push(host)
      if (untried.length === 1) await this.#waitOutTrial([host])
    }
    if (untried.length > 1) await this.#waitOutTrial(untried.slice(1))
    await this.#readStateVersions()
  }

  async #waitOutTrial(hosts: readonly HostRef[]): Promise<void> {
    const { trialMs, isProven } = this.#request.draft
    if (isProven === true || trialMs === 0) return
    this.#progress.onTrial(hosts, trialMs)
    // A release that fails may have migrated entities by then.
    await Promise.all([this.#watch.wait(trialMs), this.#readStateVersions()])
  }

  /** Returns whether the host now runs a release that is new to it. Skips one that is away or cannot get the code. */
  async #changeHost(host: HostRef): Promise<boolean> {
    const { hosts } = this.#request
    try {
      const portal = portalTo(this.#meshView, hosts, host)
      const release = portal && (await this.#request.releaseFor(host, portal))
      if (release !== undefined) return await this.#order(host, portal!, release)
      this.#progress.skipped(host, portal === undefined ? whyAbsent(hosts, host) : 'has no version of it')
      return false
    } catch (error) {
      const failure = failureOn(host, error)
      const cause = error instanceof RemoteActorError ? error.cause : error
      const outcome = isFailedStart(cause) ? 'failed' : 'interrupted'
      this.#failure = { outcome, fault: { host: host.name, why: reasonOf(cause) } }
      throw failure
    }
  }

  async #order(host: HostRef, portal: Portal, release: Ordered): Promise<boolean> {
    const { deployment, draft, target = release } = this.#request
    const before = statusOn(deployment, host)
    this.#rollout ??= { ...draft, release: target.id, version: target.version }
    this.#ordered.set(host, release.version)
    this.#progress.began(host, release)
    const sending = sendOrder(portal.with(changeTimeout(deployment.latest, release)), this.#orderOf(release))
    const stopExplaining = this.#progress.explainIfSlow(host, release, before?.current)
    const outcome = await sending.finally(stopExplaining)
    await this.#progress.finished(host, release, outcome)
    const restarts = outcome.hasStarted ? 0 : (before?.restarts ?? 0)
    await this.#watch.add({ host, portal, older: outcome.isOlder ? { restarts } : undefined })
    const earlier = before?.current?.rollout
    return outcome.hasStarted || earlier === undefined || !isGood(earlier)
  }

  #orderOf(release: Ordered): DeployOrder {
    const { deployment, placement, draft, variables } = this.#request
    const { hosts } = placement.change.rule === undefined ? deployment : placement.change
    return {
      name: deployment.name,
      serial: draft.serial,
      hosts: distinctHosts([...hosts, ...placement.targets]),
      plan: earlyChange(placement, draft),
      release: { ...release, rollout: this.#rollout },
      variables,
    }
  }

  async #readStateVersions(): Promise<void> {
    if (this.#rollout === undefined) return
    const stateVersions = await readStateVersions(this.#meshView, this.#request.deployment.name, [
      ...this.#ordered.values(),
    ])
    if (stateVersions !== undefined) this.#rollout = { ...this.#rollout, stateVersions }
  }

  async #end({ outcome, fault }: Verdict): Promise<void> {
    if (this.#rollout === undefined) return
    const rollout = {
      ...this.#rollout,
      outcome,
      fault: fault && { ...fault, why: truncate(fault.why, MAX_FAULT_TEXT) },
    }
    const hosts = { ordered: [...this.#ordered.keys()], changed: this.#watch.changed }
    await endRollout({ ...this.#request, ...hosts, rollout, meshView: this.#meshView, progress: this.#progress })
  }
}

async function sendOrder(portal: Portal, order: DeployOrder): Promise<DeployOutcome & { readonly isOlder: boolean }> {
  try {
    return { ...readOutcome(await ask(portal, DEPLOY_RELEASE, order, operatorName())), isOlder: false }
  } catch (error) {
    if (!lacksBuiltin(error) || !isPlain(order.release)) throw error
    return { hasStarted: await ask(portal, DEPLOY, order, operatorName()), notes: [], isOlder: true }
  }
}

/** Asks the hosts what they run now, and prints it. */
async function printVersions(name: string, meshView: MeshView, output: Output): Promise<void> {
  const rows = await rowsNow(meshView, name)
  if (output.json) await output.document(rows)
  else if (rows.length > 0) await printRows(output, rows.map(withoutKnownErrors))
}

/** The command prints why its rollout has failed, and an earlier crash would read as that reason. */
function withoutKnownErrors(row: DeploymentRow): DeploymentRow {
  const isPast = row.state === 'running' && row.restarts > 0 && !isUnhealthy(row)
  const isReported = row.failedTrial && row.rollout?.fault?.host === row.host.name
  if (!isPast && !isReported) return { ...row, rollout: null }
  return { ...row, rollout: null, problem: null, health: row.health.map((one) => ({ ...one, problem: null })) }
}
