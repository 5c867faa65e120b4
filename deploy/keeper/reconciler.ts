import { areaLog } from '../../node/actor/log.ts'
import type { Semaphore } from '../../node/async/semaphore.ts'
import type { BackgroundTask } from '../../node/async/background-task.ts'
import { GreenroomError } from '../../node/errors/errors.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { cancelScope } from '../../node/scopes/timeouts.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { askAll } from '../../nursery/inspect/ask-all.ts'
import { DEPLOYMENTS } from '../builtins.ts'
import type { Deployer } from '../runtime/deployer.ts'
import type { Activity, Release, StoredRecord } from '../records/deployment.ts'
import { joinChange } from '../policy/changes.ts'
import { describeVerdict } from '../policy/describe-verdict.ts'
import { withMergedVariables } from '../policy/merge-variables.ts'
import { releaseFor, withCurrent, withoutCurrent, withoutReleases, withPlan } from '../policy/next-record.ts'
import { missingReleases, newestSpreading, nextStep, type Situation, type Step } from '../policy/next-step.ts'
import type { Host } from '../policy/placement.ts'
import type { RunningRelease } from '../runtime/running-release.ts'
import { readDeployments } from '../records/shapes.ts'
import { RETIRE_POLL_MS, scaled } from '../waits.ts'
import { describePeerError, otherHosts, ownHost, PEER_ANSWER_MS, portalToPeer } from './peers.ts'
import { recordChange } from './record-change.ts'
import type { ReleaseTransfers } from './release-transfers.ts'
import { keeperTask } from './keeper-task.ts'

/**
 * If a host had to stop its working release for a new one that then did not start, it waits this long to try again.
 * @limit Internal
 */
const STOP_FIRST_RETRY_MS = 3_600_000

type StepOf<Type extends Step['type']> = Extract<Step, { type: Type }>

const REASONS = {
  behind: 'it had missed that rollout',
  keep: '--keep needs this host',
  undeployed: 'it had missed the undeploy',
  surplus: 'other hosts run it',
} as const

/** Takes the steps that the policy gives for one deployment. */
export class Reconciler {
  readonly steps: BackgroundTask
  /** Apart from the steps, so that a large old release holds up no revert. */
  readonly copies: BackgroundTask
  /** How often it has taken the host off a release that has failed. */
  reverts = 0
  readonly #name: string
  readonly #deployer: Deployer
  readonly #transfers: ReleaseTransfers
  readonly #boots: Semaphore
  /** The step that it takes, or will try again. */
  #activity: Activity | undefined
  /** Since when this host could have replaced another. */
  #vacantSince: number | undefined
  /** The release that it is fetching or starting. */
  #attempt: { readonly step: Step; cancel(): void } | undefined
  /** A start that has failed, and that cost an outage. */
  #heldBack: { readonly rollout: string; readonly error: unknown; readonly until: number } | undefined

  /** @param boots limits the starts of all deployments */
  constructor(name: string, deployer: Deployer, transfers: ReleaseTransfers, boots: Semaphore) {
    this.#name = name
    this.#deployer = deployer
    this.#transfers = transfers
    this.#boots = boots
    this.steps = keeperTask(deployer, `${name} cannot catch up`, async () => await this.#takeSteps())
    this.copies = keeperTask(deployer, `a release of ${name} cannot be copied`, async () => await this.#copyReleases())
  }

  activity(): Activity | undefined {
    if (this.#activity !== undefined) return { ...this.#activity, problem: this.steps.problem }
    const situation = this.#situation()
    const newest = situation && newestSpreading(situation)
    // An older release that no peer has is no fault of this host.
    if (newest === undefined || !missingReleases(situation!).includes(newest)) return undefined
    return { type: 'copying', version: newest.version, problem: this.copies.problem }
  }

  /** Call it when the plan or the hosts have changed. */
  review(): void {
    if (this.#attempt !== undefined && !this.#isStillNext(this.#attempt.step)) this.giveWay()
    void this.steps.run()
  }

  /** A start that is stuck must not hold up the change that cures it. */
  giveWay(): void {
    this.#attempt?.cancel()
  }

  async #takeSteps(): Promise<void> {
    for (let due = this.#dueStep(); due !== undefined; due = this.#dueStep()) {
      this.#activity = activityOf(due)
      const step = due.type === 'retire' && !(await this.#othersServe(due)) ? due.meanwhile : due
      if (step === undefined) return this.steps.runAfter(scaled(RETIRE_POLL_MS))
      await (step.type === 'run' || step.type === 'merge' ? this.#fetchAndTake(step) : this.#take(step))
    }
    this.#activity = undefined
    void this.copies.run()
  }

  /** Sets the timer for a step that is not yet due. */
  #dueStep(): Step | undefined {
    const step = this.#nextStep()
    if (step?.type !== 'run' || step.afterMs === 0) {
      this.#vacantSince = undefined
      return step
    }
    this.#vacantSince ??= performance.now()
    const leftMs = this.#vacantSince + scaled(step.afterMs) - performance.now()
    if (leftMs <= 0) return step
    this.steps.runAfter(Math.ceil(leftMs))
    return undefined
  }

  async #fetchAndTake(step: StepOf<'run' | 'merge'>): Promise<void> {
    const held = this.#heldBack
    if (held?.rollout === step.rollout.id && performance.now() < held.until) throw held.error
    await cancelScope(async (scope) => {
      this.#attempt = { step, cancel: () => scope.cancel('another change has come') }
      try {
        await this.#transfers.fetch(this.#name, step.rollout.release)
        await this.#take(step)
      } finally {
        this.#attempt = undefined
      }
    })
  }

  async #take(step: Step): Promise<void> {
    await this.#deployer.change(this.#name, async (caller) => {
      // A command or a peer may have brought news meanwhile.
      if (!this.#isStillNext(step)) return
      switch (step.type) {
        case 'run':
          return await this.#run(step, caller)
        case 'merge':
          return await this.#merge(step)
        case 'stop':
          return await this.#stop(step.reason)
        case 'retire':
          return await this.#stop('surplus')
        case 'forget':
          return await this.#update(withoutReleases)
        case 'join':
          return await this.#join()
      }
    })
  }

  async #run({ rollout, reason }: StepOf<'run'>, caller: CancelScope): Promise<void> {
    const deployer = this.#deployer
    const record = deployer.records.getOrEmpty(this.#name)
    const from = record.current
    const sent = releaseFor(record, rollout)
    if (sent === undefined) throw new GreenroomError('CODE_MISSING', 'its release is no longer kept: deploy again')
    const commit = async (running: RunningRelease, hasStarted: boolean): Promise<void> => {
      this.#attempt = undefined
      await this.#update((before, self) => withCurrent(before, sent, self))
      if (!hasStarted) return
      const type = reason === 'revert' ? 'reverted' : 'deployed'
      if (reason === 'revert') this.reverts += 1
      const subject = deployer.subject(this.#name, running)
      recordChange(deployer.runtime, { type, subject, from, to: sent.release, why: explain(reason, from) })
    }
    // If either version needs the other one gone, as for a locked file, that holds in both directions.
    const stopFirst = sent.release.stopFirst || from?.stopFirst === true
    const old = deployer.running(this.#name)
    await this.#boots.acquire(caller)
    try {
      await deployer.run(this.#name, { ...sent, stopFirst, caller, commit })
    } catch (error) {
      const wasRestarted = deployer.running(this.#name) !== old
      if (wasRestarted && reason === 'behind' && !caller.cancelled)
        this.#heldBack = { rollout: rollout.id, error, until: performance.now() + STOP_FIRST_RETRY_MS }
      throw error
    } finally {
      this.#boots.release()
    }
  }

  async #merge({ rollout, other }: StepOf<'merge'>): Promise<void> {
    await this.#update((record, self) => withMergedVariables(record, rollout, other, self))
    areaLog('deploy').warn(
      `${this.#name}: release ${rollout.serial} by ${rollout.by} did not know of variables that ${other.by} had set, so a new release has both`,
    )
  }

  async #stop(reason: 'undeployed' | 'revert' | 'surplus'): Promise<void> {
    const deployer = this.#deployer
    const from = deployer.records.get(this.#name)?.current
    const why = explain(reason, from)
    const type = reason === 'revert' ? 'reverted' : 'undeployed'
    await this.#update(withoutCurrent)
    if (reason === 'revert') this.reverts += 1
    recordChange(deployer.runtime, { type, subject: deployer.subject(this.#name), from, why })
    await deployer.stop(this.#name, why.split('\n')[0]!, reason === 'revert' ? 'keep output' : 'drop output')
  }

  async #join(): Promise<void> {
    const { record, self } = this.#situation()!
    const change = joinChange(record.plan, self)
    await this.#update((before) => withPlan(before, change, self))
  }

  /** @throws GreenroomError if that is unknown, and there is nothing else to do */
  async #othersServe({ holders, needed, meanwhile }: StepOf<'retire'>): Promise<boolean> {
    const serves = async ({ id }: Host): Promise<boolean> => {
      const statuses = readDeployments(
        await ask(await portalToPeer(this.#deployer.runtime, id), DEPLOYMENTS, this.#name),
      )
      return statuses.some(({ name, state, ready }) => name === this.#name && state === 'running' && ready !== 0)
    }
    const answers = await askAll(holders, serves, PEER_ANSWER_MS)
    if (answers.filter(({ value }) => value === true).length >= needed) return true
    const failed = answers.find((answer) => answer.silent !== undefined)
    if (failed !== undefined && meanwhile === undefined)
      throw new GreenroomError('DEPLOY_FAILED', describePeerError(failed.actor, failed.error))
    return false
  }

  /** A release that no peer has must not keep the host from the others. */
  async #copyReleases(): Promise<void> {
    const situation = this.#situation()
    const errors: unknown[] = []
    for (const { release } of situation === undefined ? [] : missingReleases(situation))
      await this.#transfers.fetch(this.#name, release).catch((error: unknown) => errors.push(error))
    if (errors.length > 0) throw errors[0]
  }

  async #update(change: (record: StoredRecord, self: Host) => StoredRecord): Promise<void> {
    const { records, runtime } = this.#deployer
    await records.update(this.#name, (record) => change(record, ownHost(runtime)))
  }

  #isStillNext(step: Step): boolean {
    const next = this.#nextStep()
    return isSameStep(step, next) || (next?.type === 'retire' && isSameStep(step, next.meanwhile))
  }

  #nextStep(): Step | undefined {
    const situation = this.#situation()
    return situation && nextStep(situation)
  }

  /** Undefined if the record is gone. */
  #situation(): Situation | undefined {
    const { records, runtime } = this.#deployer
    const record = records.get(this.#name)
    if (record === undefined) return undefined
    const self = ownHost(runtime)
    return { self, up: [self, ...otherHosts(runtime)], record }
  }
}

function explain(reason: keyof typeof REASONS | 'revert', from: Release | undefined): string {
  return reason === 'revert' ? describeVerdict(from!.rollout) : REASONS[reason]
}

function isSameStep(step: Step, other: Step | undefined): boolean {
  if (step.type === 'run' && other?.type === 'run')
    return step.reason === other.reason && step.rollout.id === other.rollout.id
  if (step.type === 'merge' && other?.type === 'merge')
    return step.rollout.id === other.rollout.id && step.other.id === other.other.id
  return step.type === other?.type
}

function activityOf(step: Step): Activity | undefined {
  if (step.type === 'run')
    return { type: step.reason === 'revert' ? 'reverting' : 'catching up', version: step.rollout.version }
  if (step.type === 'merge') return { type: 'catching up', version: step.rollout.version }
  return step.type === 'stop' || step.type === 'retire' ? { type: 'retiring' } : undefined
}
