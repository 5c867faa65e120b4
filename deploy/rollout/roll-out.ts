import { operatorName } from '../../node/actor/operator-name.ts'
import { truncate } from '../../node/actor/safe-text.ts'
import { showName } from '../../node/actor/show-name.ts'
import { ProtocolError, RemoteActorError } from '../../node/errors/errors.ts'
import { isDiskFull } from '../../node/files/private-files.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { reasonOf } from '../../nursery/inspect/ask-all.ts'
import { ask, askStream } from '../../rpc/functions/define-builtin.ts'
import { DEPLOY_RELEASE, DEPLOY_WITH_COMMAND } from '../builtins.ts'
import {
  DEPLOYED_START_MS,
  type DeployOrder,
  type DeployOutcome,
  type DeployProgress,
  type Ordered,
  RELEASE_COMMAND_MS,
  type Variables,
} from '../records/deployment.ts'
import { readOutcome, readProgress } from '../records/shapes.ts'
import { type Deployment, statusOn } from '../status/merged-deployment.ts'
import { describeVerdict } from '../policy/describe-verdict.ts'
import { earlyChange } from '../policy/place-rollout.ts'
import { distinctHosts } from '../policy/placement.ts'
import { type HostRef, isGood, MAX_FAULT_TEXT, type Rollout, type Verdict } from '../policy/plan.ts'
import { isFailedStart } from '../records/leaving.ts'
import type { ChosenRollout } from './choose-rollout.ts'
import { endRollout } from './end-rollout.ts'
import type { OnEvent } from './events.ts'
import { changeTimeout, type Hosts, type MeshAccess, portalTo, reportsFullDisk, whyAbsent } from './hosts.ts'
import { needsCommand, skippedCommandEvent } from './needs-command.ts'
import { failureOn, RolloutError } from './rollout-error.ts'
import { readStateVersions } from './state-versions.ts'
import { TrialWatch } from './trial-watch.ts'

/** How long a host may take to change before a rollout says what it may be waiting for. @limit Internal */
const SLOW_CHANGE_MS = 10_000

/** A deploy or a rollback that is about to begin. */
export interface RolloutRequest extends ChosenRollout {
  readonly deployment: Deployment
  /** The hosts, as they answered before the rollout. */
  readonly hosts: Hosts
  /** The values of the release's variables. In a rollback that restores them, the hosts have them. */
  readonly variables?: Variables
  /** The release of a rollback. Some hosts may get an earlier one. */
  readonly target?: Ordered
  /** Makes sure that a host has the code. Returns undefined if it cannot get it. */
  releaseFor(host: HostRef, portal: Portal): Promise<Ordered | undefined> | Ordered | undefined
}

/** The order that one host was sent. */
interface SentOrder {
  readonly host: HostRef
  readonly release: Ordered
  /** Set if this host runs the release command. It stays `running` if that fails. */
  command?: 'running' | 'done'
  /** Set if the host had no room for the release. */
  isVoid?: true
}

/**
 * Changes one host after the other, up to the first failure. After a cancel, it still tells the hosts how it has ended.
 *
 * @throws RolloutError `TRIAL_FAILED`, `DEPLOY_INCOMPLETE` if a host was skipped, or with the code of a host's error
 */
export async function rollOut(request: RolloutRequest, mesh: MeshAccess, onEvent: OnEvent): Promise<void> {
  await new RunningRollout(request, mesh, onEvent).run()
}

class RunningRollout {
  readonly #request: RolloutRequest
  readonly #mesh: MeshAccess
  readonly #onEvent: OnEvent
  readonly #watch: TrialWatch
  readonly #orders = new SentOrders()
  /** Each host that was left out, with the reason. */
  readonly #skipped: string[] = []
  #stateVersions: Rollout['stateVersions']
  /** Set if the change of a host has failed. */
  #failure: Verdict | undefined

  constructor(request: RolloutRequest, mesh: MeshAccess, onEvent: OnEvent) {
    this.#request = request
    this.#mesh = mesh
    this.#onEvent = onEvent
    this.#watch = new TrialWatch(request.deployment.name, request.draft.id)
  }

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
    this.#requirePassed(verdict)
    this.#requireComplete()
  }

  /** The record that the hosts get. There is none without a valid order, so a release that no host has run cannot pass. */
  get #rollout(): Rollout | undefined {
    const [first] = this.#orders.valid
    if (first === undefined) return undefined
    const { draft, target = first.release } = this.#request
    const stateVersions = this.#stateVersions
    return { ...draft, release: target.id, version: target.version, ...(stateVersions && { stateVersions }) }
  }

  #requirePassed(verdict: Verdict): void {
    if (verdict.outcome === 'passed') return
    const host = this.#request.placement.targets.find(({ name }) => name === verdict.fault?.host)
    const message = describeVerdict({ ...this.#rollout!, ...verdict })
    throw new RolloutError(verdict.outcome === 'failed' ? 'TRIAL_FAILED' : 'DEPLOY_FAILED', message, host)
  }

  #requireComplete(): void {
    if (this.#skipped.length === 0) return
    const { name } = this.#request.deployment
    const cure = `a host catches up from its peers when it is back, or has room again. If it does not, deploy again, or drop it with 'greenroom undeploy ${name} --on <host>'`
    throw new RolloutError('DEPLOY_INCOMPLETE', `${this.#skipped.join(', and ')}: ${cure}`)
  }

  /** @param why continues a sentence that begins with the host */
  #skip(host: HostRef, why: string): void {
    this.#skipped.push(`${showName(host)} ${why}`)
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
    this.#onEvent({ type: 'on trial', hosts, ms: trialMs })
    // A release that fails may have migrated entities by then.
    await Promise.all([this.#watch.wait(trialMs), this.#readStateVersions()])
  }

  /** Returns whether the host now runs a release that is new to it. Skips one that is away, full or cannot get the code. */
  async #changeHost(host: HostRef): Promise<boolean> {
    const { hosts } = this.#request
    const portal = portalTo(this.#mesh, hosts, host)
    try {
      const release = portal && (await this.#request.releaseFor(host, portal))
      if (release !== undefined) return await this.#order(host, portal!, release)
      this.#skip(host, portal === undefined ? whyAbsent(hosts, host) : 'has no version of it')
      return false
    } catch (error) {
      const failure = failureOn(host, error)
      const cause = error instanceof RemoteActorError ? error.cause : error
      const hasOthers = this.#request.placement.targets.length > 1
      if (hasOthers && (await this.#isFull(host, portal, error))) return this.#skipFull(host, failure)
      const outcome = isFailedStart(cause) ? 'failed' : 'interrupted'
      this.#failure = { outcome, fault: { host: host.name, why: reasonOf(cause) } }
      throw failure
    }
  }

  async #isFull(host: HostRef, portal: Portal | undefined, error: unknown): Promise<boolean> {
    if (portal === undefined) return false
    if (error instanceof RemoteActorError && isDiskFull(error.cause)) return true
    // A program that crashes for lack of space need not say so. But a release command that has failed must not run again.
    return !this.#orders.isInCommand(host) && (await reportsFullDisk(portal))
  }

  /** The rollout may be the cure for what has filled the disk, so the other hosts must get it. */
  #skipFull(host: HostRef, { message }: RolloutError): false {
    this.#onEvent({ type: 'warning', text: message })
    this.#skip(host, 'has a full disk')
    this.#orders.markVoid(host)
    return false
  }

  async #order(host: HostRef, portal: Portal, release: Ordered): Promise<boolean> {
    const before = statusOn(this.#request.deployment, host)
    const skipped = this.#orders.valid.length === 0 ? skippedCommandEvent(this.#request, release) : undefined
    if (skipped !== undefined) this.#onEvent(skipped)
    const order = this.#orders.add(host, release)
    this.#onEvent({ type: 'changing', host, release })
    const outcome = await this.#send(order, portal)
    this.#onEvent({ type: 'changed', host, release, outcome })
    await this.#watch.add({ host, portal })
    const earlier = before?.current?.rollout
    return outcome.hasStarted || earlier === undefined || !isGood(earlier)
  }

  async #send(order: SentOrder, portal: Portal): Promise<DeployOutcome> {
    const { host, release } = order
    const { deployment } = this.#request
    const { timeoutMs } = changeTimeout(deployment.latest, release)
    const waits = {
      startMs: release.settings?.startMs ?? DEPLOYED_START_MS,
      drainMs: statusOn(deployment, host)?.current?.drainMs,
    }
    let slowTimer: NodeJS.Timeout | undefined
    const expectStart = (): void => {
      slowTimer ??= setTimeout(() => this.#onEvent({ type: 'slow', host, ...waits }), SLOW_CHANGE_MS)
    }
    const runsCommand = !this.#orders.hasRunCommand && needsCommand(this.#request, host, release)
    try {
      if (!runsCommand) {
        expectStart()
        return readOutcome(
          await ask(portal.with({ timeoutMs }), DEPLOY_RELEASE, this.#orderOf(release), operatorName()),
        )
      }
      order.command = 'running'
      this.#onEvent({ type: 'running command', host, command: release.settings!.releaseCommand! })
      const patient = portal.with({ timeoutMs: Math.min(MAX_TIMEOUT_MS, timeoutMs + RELEASE_COMMAND_MS) })
      const outcome = await sendOrderWithCommand(patient, this.#orderOf(release), (progress) => {
        if (progress.type === 'output') return this.#onEvent({ ...progress, host })
        order.command = 'done'
        this.#onEvent({ type: 'ran command' })
        expectStart()
      })
      order.command = 'done'
      return outcome
    } finally {
      clearTimeout(slowTimer)
    }
  }

  #orderOf(release: Ordered): DeployOrder {
    const { deployment, placement, draft, variables, checksRuns, target } = this.#request
    const { hosts } = placement.change.rule === undefined ? deployment : placement.change
    return {
      name: deployment.name,
      serial: draft.serial,
      hosts: distinctHosts([...hosts, ...placement.targets]),
      plan: earlyChange(placement, draft),
      release: { ...release, rollout: this.#rollout! },
      variables,
      checksRuns,
      refusesLoss: target === undefined,
    }
  }

  async #readStateVersions(): Promise<void> {
    if (this.#rollout === undefined) return
    const versions = this.#orders.valid.map(({ release }) => release.version)
    const read = await readStateVersions(this.#mesh, this.#request.deployment.name, versions)
    if (read !== undefined) this.#stateVersions = read
  }

  async #end({ outcome, fault }: Verdict): Promise<void> {
    if (this.#rollout === undefined) return
    const rollout = {
      ...this.#rollout,
      outcome,
      fault: fault && { ...fault, why: truncate(fault.why, MAX_FAULT_TEXT) },
    }
    await endRollout({
      ...this.#request,
      rollout,
      ordered: this.#orders.valid.map(({ host }) => host),
      changed: this.#watch.changed,
      mesh: this.#mesh,
      warn: (text) => this.#onEvent({ type: 'warning', text }),
      skip: (host, why) => this.#skip(host, why),
    })
  }
}

/** Sends an order for which the host first runs the release's command. */
async function sendOrderWithCommand(
  portal: Portal,
  order: DeployOrder,
  onProgress: (progress: Exclude<DeployProgress, { type: 'done' }>) => void,
): Promise<DeployOutcome> {
  for await (const item of askStream(portal, DEPLOY_WITH_COMMAND, order, operatorName())) {
    const progress = readProgress(item)
    if (progress.type === 'done') return { hasStarted: progress.hasStarted, notes: progress.notes }
    onProgress(progress)
  }
  throw new ProtocolError('it has not said how the deploy has ended')
}

/** The orders of one rollout. Its progress is derived from them, so an order that becomes void leaves nothing to undo. */
class SentOrders {
  readonly #orders = new Map<HostRef, SentOrder>()

  /** The orders that are not void, the earliest first. */
  get valid(): SentOrder[] {
    return [...this.#orders.values()].filter(({ isVoid }) => isVoid !== true)
  }

  /** Whether the release command has succeeded. Its effects stay, even if its order has become void. */
  get hasRunCommand(): boolean {
    return this.#orders.values().some(({ command }) => command === 'done')
  }

  add(host: HostRef, release: Ordered): SentOrder {
    const order = { host, release }
    this.#orders.set(host, order)
    return order
  }

  isInCommand(host: HostRef): boolean {
    return this.#orders.get(host)?.command === 'running'
  }

  /** Makes a host's order void, if it was sent one. */
  markVoid(host: HostRef): void {
    const order = this.#orders.get(host)
    if (order !== undefined) order.isVoid = true
  }
}
